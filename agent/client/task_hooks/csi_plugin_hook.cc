#include "agent/client/task_hooks/csi_plugin_hook.h"

#include <algorithm>

#include "agent/client/context/task_group.h"
#include "agent/client/hooks/retry.h"
#include "agent/schema/job.pb.h"

namespace steppe::client {
namespace {

class CsiPluginHook final : public TaskHook {
 public:
  CsiPluginHook(const TaskHookContext& context, TaskPlugins& plugins) : context_(context), plugins_(plugins) {}

  io::Task<Result<HookOutput>> prepare(const TaskInput& input, std::stop_token) override {
    Result<std::vector<drivers::Mount>> mounts = plugins_.prepare(request_for(input));
    if (!mounts.ok()) co_return from_outside(mounts.error());
    co_return HookOutput{.env = env_of(input), .mounts = *std::move(mounts)};
  }

  io::Task<HookEnv> recover(const TaskInput& input) override { co_return env_of(input); }

  io::Task<void> watch(const TaskInput& input, std::stop_token stop) override {
    const Result<> served = co_await plugins_.supervise(request_for(input), stop);
    if (!served.ok() && !stop.stop_requested())
      context_.task.fail(setup_failure(served.error()), TaskMachine::KillMode::kNoDelay);
  }

  TaskEvent failure_event(const Error& error) const override { return setup_failure(error); }

 private:
  TaskPlugins::Request request_for(const TaskInput& input) const {
    const auto& tasks = group_of(*input.alloc)->tasks();
    return {.alloc = input.alloc,
            .task = static_cast<int>(std::ranges::find(tasks, input.name(), &schema::Task::name) - tasks.begin()),
            .isolated = input.isolated(),
            .emit_event = [&task = context_.task](const std::string& text) { task.emit_event(setup_message(text)); }};
  }

  HookEnv env_of(const TaskInput& input) const {
    return {.variables = {{"CSI_ENDPOINT", plugins_.endpoint(request_for(input))}}};
  }

  const TaskHookContext context_;
  TaskPlugins& plugins_;
};

}  // namespace

std::unique_ptr<TaskHook> make_csi_plugin_hook(const TaskHookContext& context, const TaskInput& input,
                                               TaskPlugins* plugins) {
  if (plugins == nullptr || !input.task->has_csi_plugin_config()) return nullptr;
  return std::make_unique<CsiPluginHook>(context, *plugins);
}

}  // namespace steppe::client
