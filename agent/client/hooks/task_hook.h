#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "agent/client/hooks/named_hook.h"
#include "agent/client/hooks/secret_values.h"
#include "agent/client/hooks/task_files.h"
#include "agent/client/hooks/task_input.h"
#include "agent/client/lifecycle/task_machine.h"
#include "init/base/log.h"
#include "init/base/rng.h"
#include "init/io/scope.h"

// A hook gives a task one thing that it needs beside its driver. The runner calls a task's hooks in their order:
//
//   prepare   before each attempt. It sees what the hooks before it have returned. The first failure ends the attempt
//   rescue    when a new agent restores the task, before the driver may clear its last attempt away
//   recover   instead of prepare, when a new agent finds the attempt running. It waits for no server
//   watch     while the attempt runs, all hooks side by side
//   release   once the task is dead. `alloc restart -all-tasks` may be followed by another prepare
//
// When the agent leaves, nothing is released: the stop tokens are set, and the task goes on. Loop thread only.
namespace steppe::client {

class TaskHook;

// What prepare() gives the attempt.
struct HookOutput {
  HookEnv env = {};
  EnvMap process_env = {};  // for the process alone: ${...} and templates do not see it
  std::vector<drivers::Mount> mounts = {};
  std::vector<drivers::DeviceNode> devices = {};
  std::optional<kernel::Fd> network_namespace = {};
  std::optional<drivers::Container> container = {};  // replaces TaskInput::container
  std::optional<MonoTime> lease_end = {};  // as in drivers::TaskConfig
};

// All that a hook can do to its task.
class TaskActions {
 public:
  virtual ~TaskActions() = default;

  virtual TaskInput input() const = 0;  // as it is now
  virtual void emit_event(TaskEvent event) = 0;
  virtual void restart(std::string reason) = 0;  // not counted by the restart policy
  virtual void restart_listed(std::string reason) = 0;  // the same, but its services are not withdrawn
  virtual void fail(TaskEvent why, TaskMachine::KillMode mode) = 0;
  virtual io::Task<void> signal(std::string name, std::string reason) = 0;  // a failure is logged
  virtual io::Task<Result<std::unique_ptr<drivers::ExecSession>>> exec(drivers::ExecRequest request) = 0;
  virtual io::Task<Result<>> extend_lease(MonoTime end);  // as drivers::Task has it

  // Replaces what `hook` has returned. The running process keeps its environment; templates and `alloc exec` see the new one.
  virtual void update_env(const TaskHook& hook, HookEnv env) = 0;
  // Returns when no hook's environment is incomplete.
  virtual io::Task<Result<>> await_complete_env(std::stop_token stop) = 0;
};

// All references outlive the hook.
struct TaskHookContext {
  io::Loop& loop;
  Rng& rng;
  const log::Logger& logger;
  TaskActions& task;
  TaskFiles& files;
  io::Scope& scope;  // for work that outlasts an attempt. It is stopped and joined before the hook is destroyed
};

class TaskHook : public NamedHook {
 public:
  virtual ~TaskHook() = default;

  // `input` outlives each call. worth_retrying() decides what an error means for the task.
  virtual io::Task<Result<HookOutput>> prepare(const TaskInput& input, std::stop_token stop) = 0;
  virtual io::Task<void> rescue(const TaskInput& input, uint64_t attempt);
  virtual io::Task<HookEnv> recover(const TaskInput& input);
  // `stop` is set when the attempt ends.
  virtual io::Task<void> watch(const TaskInput& input, std::stop_token stop);
  virtual void release() {}

  // Adds the secrets that the hook knows now, so that no event shows them.
  virtual void add_secrets_to(SecretValues&) const {}

  // Says what of the hook's work outlasts a reboot.
  //   kNothing  each prepare() makes its work again, or checks it
  //   kFiles    it writes files only until TaskInput::prepared_once. It syncs them, and the runner that flag, before
  //             the start: written again after a power cut, they would undo what the task has changed
  enum class Survives : uint8_t { kNothing, kFiles };
  virtual Survives survives_reboot() const { return Survives::kNothing; }

  // The event that shows an error of prepare().
  virtual TaskEvent failure_event(const Error& error) const;
};

using TaskHooks = std::vector<std::unique_ptr<TaskHook>>;
using TaskHookFactory = std::function<TaskHooks(const TaskHookContext& context, const TaskInput& input)>;

// The usual events of hooks.
TaskEvent setup_message(std::string message);
TaskEvent driver_message(std::string message);
TaskEvent setup_failure(const Error& error);
TaskEvent driver_failure(const Error& error);

}  // namespace steppe::client
