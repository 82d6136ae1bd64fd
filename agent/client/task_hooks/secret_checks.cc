#include "agent/client/task_hooks/secret_checks.h"

#include <algorithm>
#include <format>

#include "agent/client/context/task_group.h"
#include "agent/model/secret_references.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/job.pb.h"
#include "init/base/text.h"

namespace steppe::client {
namespace {

constexpr size_t kMaxItemsNamed = 20;

std::vector<model::SecretReference> references_with_inherited_meta(const TaskInput& input) {
  // insert() keeps an entry that exists, so the innermost block wins.
  schema::Task task = *input.task;
  for (const auto* meta : {&group_of(*input.alloc)->meta(), &input.alloc->job().meta()})
    task.mutable_meta()->insert(meta->begin(), meta->end());
  return model::secret_references(task);
}

std::string present_items(const EnvMap& secrets, const std::string& block) {
  const std::string prefix = std::format("secret.{}.", block);
  std::vector<std::string> names;
  for (const auto& [name, value] : secrets) {
    if (name.starts_with(prefix)) names.push_back(std::format("\"{}\"", name.substr(prefix.size())));
  }

  if (names.empty()) return "it has no items";
  if (names.size() <= kMaxItemsNamed) return "it has only " + join(names, ", ");

  const size_t more = names.size() - kMaxItemsNamed;
  names.resize(kMaxItemsNamed);
  return std::format("it has {} and {} more", join(names, ", "), more);
}

bool config_contains(const drivers::ConfigValue& value, const std::string& text) {
  if (const auto* list = std::get_if<drivers::ConfigList>(&value.value))
    return std::ranges::any_of(*list, [&](const auto& item) { return config_contains(item, text); });
  if (const auto* map = std::get_if<drivers::ConfigMap>(&value.value))
    return std::ranges::any_of(*map, [&](const auto& entry) { return config_contains(entry.second, text); });

  const auto* own = std::get_if<std::string>(&value.value);
  return own != nullptr && own->contains(text);
}

class SecretCheckHook final : public TaskHook {
 public:
  io::Task<Result<HookOutput>> prepare(const TaskInput& input, std::stop_token) override {
    STEPPE_CO_TRY_VOID(model::check_secret_references(*input.task));

    const drivers::ConfigValue config = input.env().config(*input.task);
    for (const model::SecretReference& reference : model::secret_references(*input.task)) {
      if (reference.is_plain() || !config_contains(config, reference.expression)) continue;
      co_return Error(Code::kInvalid,
                      std::format("config: {} cannot be evaluated: check its functions and names, or use a template",
                                  reference.expression));
    }
    co_return HookOutput();
  }

  TaskEvent failure_event(const Error& error) const override {
    return event::with_detail(event::kFailedValidation, "validation_error", error.message());
  }
};

}  // namespace

std::optional<MissingSecretItem> find_missing_item(const TaskInput& input, const EnvMap& secrets) {
  for (const model::SecretReference& reference : references_with_inherited_meta(input)) {
    // In `config`, an item's name may have any character.
    const std::string between_braces = reference.expression.substr(2, reference.expression.size() - 3);
    if (secrets.contains(reference.name) || secrets.contains(between_braces)) continue;

    for (const schema::Secret& block : input.task->secrets()) {
      const std::string_view item = reference.item_of(block.name());
      if (!item.empty())
        return MissingSecretItem{block.name(), std::string(item), present_items(secrets, block.name())};
    }
  }
  return std::nullopt;
}

std::unique_ptr<TaskHook> make_secret_check_hook(const TaskInput& input) {
  if (model::secret_references(*input.task).empty()) return nullptr;
  return std::make_unique<SecretCheckHook>();
}

}  // namespace steppe::client
