#include "agent/client/task_hooks/deferred_restart.h"

#include "agent/client/hooks/update_lock.h"
#include "agent/model/updates/verdict_policy.h"
#include "agent/schema/alloc.pb.h"

namespace steppe::client {
namespace {

constexpr Duration kRestartLockLook = std::chrono::milliseconds(500);

// Names the attempt whose restart waits, by its number of restarts.
TaskFile waiting_restart_file(const TaskInput& input) { return {input.name(), "private/waiting_restart"}; }

bool waits_for_locks(const TaskInput& input) {
  return input.node != nullptr && model::honours_update_lock(*input.node, input.alloc->job());
}

}  // namespace

void DeferredRestart::ask(const TaskHookContext& context, std::function<void()> restart, std::stop_token stop) {
  if (!waits_for_locks(context.task.input())) return restart();
  if (std::exchange(waiting_, stop) != stop)
    context.scope.spawn(await_lock(context, std::move(restart), std::move(stop)));
}

io::Task<bool> DeferredRestart::was_waiting(TaskHookContext context) {
  const TaskInput input = context.task.input();
  const Result<std::string> noted = co_await context.files.read(waiting_restart_file(input), Bytes::kib(1));
  co_return noted.ok() && *noted == std::to_string(input.restarts);
}

io::Task<void> DeferredRestart::await_lock(TaskHookContext context, std::function<void()> restart,
                                           std::stop_token stop) {
  Result<kernel::Fd> lock = kernel::Fd();
  for (bool is_told = false; !stop.stop_requested(); is_told = true) {
    const TaskInput input = context.task.input();
    if (!waits_for_locks(input)) break;
    lock = take_update_lock(input.directory->root());
    if (lock.ok()) break;

    if (!is_told) {
      const Result<> noted =
          co_await context.files.store(waiting_restart_file(input), Secret(std::to_string(input.restarts)));
      if (!noted.ok()) context.logger.warn("a waiting restart is not stored", {{"error", noted.error()}});
      context.task.emit_event(event::with_message(event::kTemplate, "The restart waits: " + lock.error().message()));
    }
    (void)co_await io::sleep_for(context.loop, kRestartLockLook, stop);
  }
  if (stop.stop_requested()) co_return;

  // The node keeps the lock until the attempt has ended.
  restart();
  io::Event never(context.loop);
  (void)co_await never.wait({.stop = std::move(stop)});
}

}  // namespace steppe::client
