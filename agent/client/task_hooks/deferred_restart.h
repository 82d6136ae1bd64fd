#pragma once

#include <functional>

#include "agent/client/hooks/task_hook.h"

namespace steppe::client {

// Restarts a task for a changed setting as soon as no task of its allocation holds the update lock. It waits beside the
// hook that owns it, which goes on rendering.
class DeferredRestart {
 public:
  // `stop` is set when the attempt ends. Does nothing while an earlier restart waits.
  void ask(const TaskHookContext& context, std::function<void()> restart, std::stop_token stop);

  // Whether the running attempt's restart was waiting when the agent before this one ended.
  static io::Task<bool> was_waiting(TaskHookContext context);

 private:
  io::Task<void> await_lock(TaskHookContext context, std::function<void()> restart, std::stop_token stop);

  std::stop_token waiting_;  // of the attempt whose restart waits
};

}  // namespace steppe::client
