#pragma once

#include <functional>
#include <vector>

#include "agent/client/hooks/task_hook.h"

namespace steppe::client {

// A task's hooks in their order, and what they have returned. Loop thread only.
class HookChain {
 public:
  struct Failure {
    TaskEvent event;
    Error error;
  };

  // `facts` gives the task as it is now, without the results of these hooks.
  HookChain(io::Loop& loop, const log::Logger& logger, std::function<TaskInput()> facts)
      : clock_(loop), logger_(logger), facts_(std::move(facts)), env_changed_(loop) {}
  void set_hooks(TaskHooks hooks);

  TaskInput input() const;
  SecretValues secrets() const;

  // What the hooks have returned, merged, but for the environment, which input() has. Or the first failure.
  io::Task<std::expected<HookOutput, Failure>> prepare(std::stop_token stop);
  io::Task<void> rescue(uint64_t attempt);
  io::Task<void> recover();
  // The hooks watch in `scope` until `stop`.
  void watch(io::Scope& scope, const std::stop_token& stop);
  void release();
  bool keeps_files_over_reboot() const;

  void update_env(const TaskHook& hook, HookEnv env);
  io::Task<Result<>> await_complete_env(std::stop_token stop);

 private:
  struct Link {
    std::unique_ptr<TaskHook> hook;
    HookEnv env = {};
  };

  const Clock& clock_;
  const log::Logger& logger_;
  std::function<TaskInput()> facts_;
  std::vector<Link> links_;
  io::Event env_changed_;  // pulsed
};

}  // namespace steppe::client
