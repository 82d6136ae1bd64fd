#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "agent/client/context/task_env.h"
#include "agent/client/hooks/named_hook.h"
#include "agent/client/lifecycle/task_machine.h"
#include "drivers/api/driver.h"
#include "init/io/scope.h"

// A hook of an allocation gives all of its tasks one thing. The runner calls the hooks in their order:
//
//   prepare   before each attempt of each task, ahead of that task's own hooks. So it is repeated, also side by side, and
//             its failure is that attempt's
//   recover   once, when a new agent has found out which tasks still run
//   watch     after each change of the allocation or of a task
//   let_stop  before an orderly stop, and before the machine goes down. The tasks run meanwhile
//   release   when no task runs any more. It may be repeated, and followed by another prepare
//   discard   once, when the allocation is removed from the node
//
// When the agent leaves, nothing is released. Loop thread only.
namespace steppe::client {

struct TaskProgress {
  std::string name;
  TaskPhase phase = TaskPhase::kWaiting;
  uint64_t attempt = 0;
  bool stays_listed = false;  // it is restarting, and its services are not withdrawn for that
  bool is_paused = false;
};

// An allocation at one moment. It owns all that it refers to.
struct AllocInput {
  enum class Phase : uint8_t { kRunning, kStopping, kFinished };  // kStopping: also for an operator's restart

  std::shared_ptr<const schema::Allocation> alloc;  // another object after each update by the servers
  std::shared_ptr<const schema::Node> node;
  Phase phase = Phase::kRunning;
  std::vector<TaskProgress> tasks = {};
};

// What a hook has given the allocation, as it is now.
struct AllocReport {
  struct Network {
    std::string interface, address, address_ipv6;
  };

  EnvMap env = {};
  std::optional<Network> network = {};
  std::optional<std::string> unhealthy = {};  // why a deployment must not count the allocation as healthy
  TaskCause unhealthy_cause = {};
};

// All that a hook can do to its allocation. A task is named; "" is the group, or each of its tasks.
class AllocActions {
 public:
  virtual ~AllocActions() = default;

  virtual TaskEnv env_of(const std::string& task) const = 0;
  virtual std::string without_secrets(std::string text) const = 0;  // those of any of its tasks
  virtual void emit_event(const std::string& task, const TaskEvent& event) = 0;
  virtual void restart_unhealthy(const std::string& task, const std::string& reason) = 0;  // counted by the policy
  virtual io::Task<Result<std::unique_ptr<drivers::ExecSession>>> exec(std::string task,
                                                                       drivers::ExecRequest request) = 0;
  virtual void report_changed() = 0;
};

// All references outlive the hook.
struct AllocHookContext {
  io::Loop& loop;
  AllocActions& alloc;
  io::Scope& scope;  // stopped and joined before the hook is destroyed
};

class AllocHook : public NamedHook {
 public:
  virtual ~AllocHook() = default;

  // `input` outlives each call.
  virtual io::Task<Result<>> prepare(const AllocInput&) { co_return Result<>(); }
  virtual void recover(const AllocInput&) {}
  virtual void watch(const AllocInput&) {}
  virtual io::Task<void> release() { co_return; }
  virtual io::Task<void> discard() { co_return; }

  // Whether let_stop() may wait. The tasks must have ended by its `deadline`.
  virtual bool delays_stop(const AllocInput&) const { return false; }
  virtual io::Task<void> let_stop(const AllocInput&, io::Deadline) { co_return; }
  // Asked at each restart of a task while the allocation's health is open. True makes it unhealthy.
  virtual bool has_restarted_too_often(const AllocInput&, uint64_t) const { return false; }

  virtual AllocReport report(const AllocInput&) const { return {}; }

  // Nothing of these hooks outlasts a reboot. True: that includes something which a prestart task may have set up.
  virtual bool reboot_undoes_prestart(const AllocInput&) const { return false; }
};

using AllocHooks = std::vector<std::unique_ptr<AllocHook>>;
using AllocHookFactory = std::function<AllocHooks(const AllocHookContext& context, const AllocInput& input)>;

}  // namespace steppe::client
