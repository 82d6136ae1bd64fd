#pragma once

#include <memory>
#include <string>

#include "agent/client/hooks/task_hook.h"

namespace steppe::client {

// What keeps and forwards the output of a node's tasks, as the client sees it. Loop thread only.
class LogKeeper {
 public:
  virtual ~LogKeeper() = default;

  // Null for a task without a `logging` block.
  virtual std::unique_ptr<TaskHook> make_hook(const TaskHookContext& context, const TaskInput& input) = 0;
  // One of its tasks may have failed.
  virtual void alloc_changed(const std::string& alloc_id) = 0;
  // Its directory is removed once this returns.
  virtual io::Task<void> before_removal(std::string alloc_id) = 0;
};

}  // namespace steppe::client
