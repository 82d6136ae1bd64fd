// The part of TaskRunner that reads a task's `secret` blocks. Each names a variable or a secret of Vault, whose items the task's fields then have
// as ${secret.NAME.KEY}. They are read before each attempt, with the task's own identity, and kept in memory alone.
#include <algorithm>
#include <format>

#include "agent/client/task/task_runner.h"
#include "agent/client/templates/template_lookups.h"
#include "agent/gotemplate/format.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/job.pb.h"
#include "init/base/text.h"

namespace steppe::client {
namespace {

using SecretBlocks = std::map<std::string, VariableKey>;  // by the block's name

Result<SecretBlocks> secret_blocks(const schema::Task& task, const std::string& space, const TaskEnv& env) {
  SecretBlocks blocks;
  for (const schema::Secret& secret : task.secrets()) {
    if (secret.provider() != "nomad" && secret.provider() != "vault") {
      return Error(Code::kUnsupported,
                   std::format(R"(secret "{}": provider "{}" is not supported, only "nomad" and "vault")",
                               secret.name(), secret.provider()));
    }
    const auto named = secret.config().find("namespace");
    const bool elsewhere = named != secret.config().end() && !named->second.text().empty();
    std::string path = env.replace(secret.path());
    path.erase(0, path.find_first_not_of('/'));
    path.erase(path.find_last_not_of('/') + 1);
    blocks[secret.name()] = {.space = elsewhere ? env.replace(named->second.text()) : space, .path = std::move(path)};
    if (secret.provider() == "vault")
      blocks[secret.name()] = {.path = blocks[secret.name()].path, .source = VariableKey::Source::kVault};
  }
  return blocks;
}

// kNotFound names the variables that do not exist yet.
Result<EnvMap> secret_items(const SecretBlocks& blocks, const KnownVariables& known) {
  EnvMap items;
  std::vector<std::string> missing;
  for (const auto& [name, key] : blocks) {
    const auto found = known.by_key.find(key);
    if (found != known.by_key.end() && found->second.denied) {
      return Error(Code::kDenied, std::format(R"(secret "{}": Permission denied: the task may not read {}@{})", name,
                                              key.path, key.space));
    }
    if (found != known.by_key.end() && !found->second.error.empty())
      return Error(Code::kDenied, std::format(R"(secret "{}": {})", name, found->second.error));
    const gotemplate::Value all =
        found == known.by_key.end() ? gotemplate::Value() : secret_items_of(key, found->second);
    if (all.map() == nullptr) {
      missing.push_back(key.source == VariableKey::Source::kVault
                            ? std::format("vault.read({})", key.path)
                            : std::format("nomad.var.block({}@{})", key.path, key.space));
      continue;
    }
    for (const auto& [item, value] : all.map()->entries)
      items[std::format("secret.{}.{}", name, item)] = gotemplate::show(value);
  }
  if (!missing.empty()) return Error(Code::kNotFound, "Missing: " + join(missing, ", "));
  return items;
}

}  // namespace

io::Task<TaskRunner::HookResult> TaskRunner::read_secrets(std::stop_token stop) {
  if (task_->secrets().empty()) co_return std::nullopt;
  const Result<SecretBlocks> blocks = secret_blocks(*task_, owner_.alloc().namespace_(), environment());
  if (!blocks.ok()) co_return HookFailure{event::with_message(event::kHookFailed, blocks.error().message()), false};
  for (const auto& [name, key] : *blocks) secret_keys_.insert(key);
  // While no server answers, a task that ran before restarts on what it knew.
  const bool knew = !secrets_.empty();
  Result<> fetched = co_await (knew ? fetch_variables(0, stop) : await_variables(0, stop));
  Result<EnvMap> items = secrets_;
  for (std::string told; fetched.ok();) {
    items = secret_items(*blocks, *variables_);
    if (items.ok() || items.error().code() != Code::kNotFound) break;
    if (std::exchange(told, items.error().message()) != items.error().message())
      record(event::with_message(event::kTemplate, told));
    fetched = co_await await_variables(variables_->index, stop);
  }
  secret_keys_.clear();
  if (!fetched.ok() && !knew) items = fetched.error();
  if (!items.ok())
    co_return HookFailure{event::with_message(event::kHookFailed, items.error().message()),
                          !refused_for_good(items.error())};
  secrets_ = *std::move(items);
  co_return std::nullopt;
}

}  // namespace steppe::client
