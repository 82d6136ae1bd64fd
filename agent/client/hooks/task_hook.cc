#include "agent/client/hooks/task_hook.h"

namespace steppe::client {

io::Task<Result<>> TaskActions::extend_lease(MonoTime) { co_return Error(Code::kUnsupported, "the task has no lease"); }

io::Task<void> TaskHook::rescue(const TaskInput&, uint64_t) { co_return; }

io::Task<HookEnv> TaskHook::recover(const TaskInput&) { co_return HookEnv(); }

// NOLINTNEXTLINE(performance-unnecessary-value-param): the hooks that override it keep the token
io::Task<void> TaskHook::watch(const TaskInput&, std::stop_token) { co_return; }

TaskEvent TaskHook::failure_event(const Error& error) const {
  return event::with_message(event::kHookFailed, error.message());
}

TaskEvent setup_message(std::string message) { return event::with_message(event::kTaskSetup, std::move(message)); }

TaskEvent driver_message(std::string message) {
  return event::with_detail(event::kDriver, "driver_message", std::move(message));
}

TaskEvent setup_failure(const Error& error) {
  return event::with_detail(event::kSetupFailure, "setup_error", error.message());
}

TaskEvent driver_failure(const Error& error) {
  return event::with_detail(event::kDriverFailure, "driver_error", error.message());
}

}  // namespace steppe::client
