#include "agent/client/task_hooks/secrets_hook.h"

#include <format>

#include "agent/client/task_hooks/secret_checks.h"
#include "agent/client/templates/template_lookups.h"
#include "agent/lib/gotemplate/format.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/job.pb.h"
#include "init/base/text.h"

namespace steppe::client {
namespace {

using SecretBlocks = std::map<std::string, Dependency>;  // by the block's name

Result<Dependency> source_of_secret(const schema::Secret& secret, const TaskInput& input, const TaskEnv& env) {
  std::string path = env.replace(secret.path());
  path.erase(0, path.find_first_not_of('/'));
  path.erase(path.find_last_not_of('/') + 1);
  if (secret.provider() == "vault") return Dependency(VaultRequest{std::move(path)});
  if (secret.provider() != "nomad") {
    return {Code::kUnsupported, std::format(R"(secret "{}": provider "{}" is not supported, only "nomad" and "vault")",
                                            secret.name(), secret.provider())};
  }

  const auto named = secret.config().find("namespace");
  const bool elsewhere = named != secret.config().end() && !named->second.text().empty();
  return Dependency(VariableRead{elsewhere ? env.replace(named->second.text()) : input.alloc->namespace_(), path});
}

Result<SecretBlocks> secret_blocks(const TaskInput& input) {
  const TaskEnv env = input.env();
  SecretBlocks blocks;
  for (const schema::Secret& secret : input.task->secrets()) {
    STEPPE_TRY(blocks[secret.name()], source_of_secret(secret, input, env));
  }
  return blocks;
}

TaskCause missing_item_cause(const MissingSecretItem& missing, const Dependency& source) {
  const auto* variable = std::get_if<VariableRead>(&source);
  const std::string place = variable != nullptr ? "the variable " + variable->path : describe(source);
  return {TaskCause::Kind::kWaiting, std::format("the item \"{}\" of {}", missing.item, place), missing.present};
}

// kNotFound names the secrets or the item that do not exist or may not be read yet. `cause` is set for the first.
Result<EnvMap> secret_items(const TaskInput& input, const SecretBlocks& blocks, const KnownVariables& known,
                            TaskCause& cause) {
  EnvMap items;
  std::vector<std::string> missing;
  for (const auto& [name, source] : blocks) {
    gotemplate::Value all;
    if (const auto found = known.by_key.find(source); found != known.by_key.end()) {
      if (found->second.denied) {
        cause = {TaskCause::Kind::kDenied, describe(source)};
        return Error(Code::kNotFound, std::format("Missing: {}: Permission denied", cause.subject));
      }
      if (!found->second.error.empty())
        return Error(Code::kDenied, std::format("secret \"{}\": {}", name, found->second.error));
      all = secret_items_of(source, found->second);
    }
    if (all.map() == nullptr) {
      if (missing.empty()) cause = missing_cause(source);
      missing.push_back(describe(source));
      continue;
    }

    for (const auto& [item, value] : all.map()->entries)
      items[std::format("secret.{}.{}", name, item)] = gotemplate::show(value);
  }

  if (!missing.empty()) return Error(Code::kNotFound, "Missing: " + join(missing, ", "));

  if (const auto item = find_missing_item(input, items)) {
    cause = missing_item_cause(*item, blocks.at(item->block));
    return Error(Code::kNotFound, std::format("Missing: {}: {}", cause.subject, cause.reason));
  }
  return items;
}

class SecretsHook final : public TaskHook {
 public:
  SecretsHook(const TaskHookContext& context, std::shared_ptr<TaskSources> sources)
      : context_(context), sources_(std::move(sources)) {}

  io::Task<Result<HookOutput>> prepare(const TaskInput& input, std::stop_token stop) override {
    lost_ = false;
    sources_->want(TaskSources::Reader::kSecrets, {});  // so that Vault is asked again
    STEPPE_CO_TRY(const SecretBlocks blocks, begin_reading(input));

    // While no server answers, a task that ran before restarts on what it knew.
    if (items_ && find_missing_item(input, *items_)) items_.reset();
    io::Task<Result<>> fetching =
        items_ ? sources_->fetch(Wait::kNo, stop) : sources_->fetch_patiently(Wait::kNo, stop);
    const Result<> fetched = co_await std::move(fetching);
    if (!fetched.ok() && !items_) co_return fetched.error();

    if (fetched.ok()) {
      Result<EnvMap> items = co_await await_items(input, blocks, stop);
      if (!items.ok()) co_return from_outside(items.error());
      items_ = *std::move(items);
    }
    co_return HookOutput{.env = {.secrets = *items_}};
  }

  // Without the values a template would render differently, and restart the task.
  io::Task<HookEnv> recover(const TaskInput&) override {
    lost_ = true;
    co_return HookEnv{.incomplete = true};
  }

  io::Task<void> watch(const TaskInput& input, std::stop_token stop) override {
    std::string reported;
    io::Backoff backoff(context_.loop, context_.rng, kServerBackoff);
    while (lost_) {
      Result<EnvMap> items = co_await read_again(input, stop);
      if (stop.stop_requested()) co_return;
      if (items.ok()) {
        lost_ = false;
        items_ = *std::move(items);
        co_return context_.task.update_env(*this, {.secrets = *items_});
      }

      if (backoff.worth_logging())
        context_.logger.warn("the task's secrets cannot be read", {{"error", items.error()}});
      if (items.error().message() != reported && !input.task->templates().empty()) {
        reported = items.error().message();
        const std::string text = "Templates are not updated until the task's secrets can be read: " + reported;
        context_.task.emit_event(event::with_message(event::kTemplate, text));
      }
      (void)co_await backoff.wait(stop);
    }
  }

  void release() override {
    sources_->want(TaskSources::Reader::kSecrets, {});
    items_.reset();
  }

 private:
  using Wait = TaskSources::Wait;

  Result<SecretBlocks> begin_reading(const TaskInput& input) {
    STEPPE_TRY(SecretBlocks blocks, secret_blocks(input));
    std::set<Dependency> wanted;
    for (const auto& [name, source] : blocks) wanted.insert(source);

    sources_->want(TaskSources::Reader::kSecrets, std::move(wanted));
    return blocks;
  }

  io::Task<Result<EnvMap>> await_items(const TaskInput& input, const SecretBlocks& blocks, std::stop_token stop) {
    std::string reported;
    while (true) {
      TaskCause cause;
      Result<EnvMap> items = secret_items(input, blocks, *sources_->known(), cause);
      if (items.ok() || items.error().code() != Code::kNotFound) co_return items;

      // watch() says what these mean for a task that runs.
      if (lost_ && (cause.kind == TaskCause::Kind::kDenied || cause.kind == TaskCause::Kind::kWaiting)) co_return items;

      if (items.error().message() != reported) {
        reported = items.error().message();
        context_.task.emit_event(event::with_cause(event::with_message(event::kTemplate, reported), cause));
      }
      STEPPE_CO_TRY_VOID(co_await sources_->fetch_patiently(Wait::kChange, stop));
    }
  }

  io::Task<Result<EnvMap>> read_again(const TaskInput& input, std::stop_token stop) {
    STEPPE_CO_TRY(const SecretBlocks blocks, begin_reading(input));
    STEPPE_CO_TRY_VOID(co_await sources_->fetch_patiently(Wait::kNo, stop));
    co_return co_await await_items(input, blocks, stop);
  }

  const TaskHookContext context_;
  const std::shared_ptr<TaskSources> sources_;
  std::optional<EnvMap> items_;
  bool lost_ = false;  // with the agent before
};

}  // namespace

std::unique_ptr<TaskHook> make_secrets_hook(const TaskHookContext& context, const TaskInput& input,
                                            std::shared_ptr<TaskSources> sources) {
  if (input.task->secrets().empty()) return nullptr;
  return std::make_unique<SecretsHook>(context, std::move(sources));
}

}  // namespace steppe::client
