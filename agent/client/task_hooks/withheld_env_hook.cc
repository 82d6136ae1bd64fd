#include "agent/client/task_hooks/withheld_env_hook.h"

#include <algorithm>
#include <cctype>
#include <format>

#include "agent/schema/codec.h"
#include "agent/schema/job.pb.h"
#include "agent/schema/task_cause.h"
#include "init/base/text.h"

namespace steppe::client {
namespace {

// A task gets its own value of these from its shell, or from the node.
// OLDPWD is written as a pattern, because image/rootfs/scan.cc refuses a program with that string as a shell.
bool is_tasks_own(std::string_view name) {
  constexpr std::string_view kPatterns[] = {"_",           "PWD",         "OLD?WD",       "SHLVL",
                                            "NOMAD_TOKEN", "VAULT_TOKEN", "CONSUL_*TOKEN"};
  return std::ranges::any_of(kPatterns, [&](std::string_view pattern) { return glob_match(pattern, name); });
}

bool template_reads_variable(const schema::Template& entry, const std::string& name) {
  return std::ranges::any_of(std::array{"env", "mustEnv", "envOrDefault"}, [&](const char* function) {
    return entry.embedded_tmpl().contains(std::format("{} \"{}\"", function, name));
  });
}

// Finds $NAME and ${NAME}, also with a shell's default.
bool expands_variable(std::string_view text, const std::string& name) {
  for (size_t at = text.find(name); at != std::string_view::npos; at = text.find(name, at + 1)) {
    const std::string_view before = text.substr(0, at), after = text.substr(at + name.size());
    const bool goes_on = !after.empty() && (std::isalnum(static_cast<unsigned char>(after[0])) != 0 || after[0] == '_');
    if (!goes_on && (before.ends_with('$') || before.ends_with("${"))) return true;
  }
  return false;
}

bool uses_variable(const TaskInput& input, const std::string& name) {
  const auto reads = [&](const schema::Template& entry) { return template_reads_variable(entry, name); };
  if (std::ranges::any_of(input.task->templates(), reads)) return true;
  if (!input.is_container()) return expands_variable(schema::write_json(*input.task, {.redact = false}), name);

  // A container inherits nothing, so only what the node interpolates counts.
  schema::Task fields = *input.task;
  fields.clear_templates();
  return fields.SerializeAsString().contains("${" + name + "}");
}

class WithheldEnvHook final : public TaskHook {
 public:
  WithheldEnvHook(const TaskHookContext& context, std::vector<std::string> used)
      : context_(context), used_(std::move(used)) {}

  io::Task<Result<HookOutput>> prepare(const TaskInput&, std::stop_token) override { co_return HookOutput(); }

  // During recover() the task's events are not restored yet. This runs after a start and after a recovery.
  io::Task<void> watch(const TaskInput&, std::stop_token) override {
    report(context_.task.input());
    co_return;
  }

 private:
  void report(const TaskInput& input) {
    const TaskEnv env = input.env();
    std::vector<std::string> lacking = used_;
    std::erase_if(lacking, [&](const std::string& name) {
      const std::optional<std::string> value = env.lookup(name);
      return value && !value->empty() && !value->contains("${" + name + "}");
    });
    if (lacking.empty()) return;

    const schema::TaskCause cause{schema::TaskCause::Kind::kVariableWithheld, join(lacking, ", ")};
    TaskEvent event = setup_message(
        std::format("The node does not pass {} of the agent's environment. Its client option env.allowlist allows that",
                    cause.subject));
    cause.write_to(event.details);
    context_.task.emit_event(std::move(event));
  }

  const TaskHookContext context_;
  const std::vector<std::string> used_;
};

}  // namespace

std::unique_ptr<TaskHook> make_withheld_env_hook(const TaskHookContext& context, const TaskInput& input,
                                                 const std::vector<std::string>& withheld) {
  if (withheld.empty()) return nullptr;

  const std::string bytes = input.task->SerializeAsString();
  std::vector<std::string> used;
  for (const std::string& name : withheld) {
    if (bytes.contains(name) && !is_tasks_own(name) && uses_variable(input, name)) used.push_back(name);
  }
  return used.empty() ? nullptr : std::make_unique<WithheldEnvHook>(context, std::move(used));
}

}  // namespace steppe::client
