#include "agent/client/task_hooks/network_hook.h"

#include <fcntl.h>

#include "agent/client/hooks/retry.h"

namespace steppe::client {
namespace {

class NetworkHook final : public TaskHook {
 public:
  NetworkHook(const TaskHookContext& context, NodeNetworks& networks) : context_(context), networks_(networks) {}

  io::Task<Result<HookOutput>> prepare(const TaskInput& input, std::stop_token) override {
    const TaskEnv env = input.env();
    const NodeNetworks::Request request{
        .alloc = input.alloc,
        .task = input.name(),
        .task_dir = input.directory->task_path(input.name()),
        .env = env,
        .emit_event = [this](std::string text) { context_.task.emit_event(driver_message(std::move(text))); }};
    io::Task<Result<NodeNetworks::Joined>> joining = input.container
                                                         ? networks_.join_container(request, *input.container)
                                                         : networks_.join_process(request, input.driver);
    Result<NodeNetworks::Joined> joined = co_await std::move(joining);
    if (!joined.ok()) co_return from_outside(joined.error());

    HookOutput output{.container = std::move(joined->container)};
    if (!joined->network_id.empty()) {
      STEPPE_CO_TRY(output.network_namespace, networks_.network_namespace(joined->network_id));
    }
    if (joined->own_resolv_conf) {
      const std::string path = input.name() + "/" + NodeNetworks::kResolvConfPath;
      STEPPE_CO_TRY(kernel::Fd file, input.directory->root().open(path, O_PATH));
      output.mounts.push_back({std::move(file), "/etc/resolv.conf", true});
    }
    co_return output;
  }

  TaskEvent failure_event(const Error& error) const override {
    return event::with_driver_cause(driver_failure(error), error);
  }

 private:
  const TaskHookContext context_;
  NodeNetworks& networks_;
};

}  // namespace

std::unique_ptr<TaskHook> make_network_hook(const TaskHookContext& context, NodeNetworks* networks) {
  if (networks == nullptr) return nullptr;
  return std::make_unique<NetworkHook>(context, *networks);
}

}  // namespace steppe::client
