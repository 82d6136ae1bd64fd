#pragma once

#include <memory>
#include <string>

#include "agent/client/context/client_context.h"
#include "agent/client/lifecycle/download_meter.h"
#include "agent/client/task/hook_chain.h"
#include "agent/client/task/task_process.h"

namespace steppe::client {

// What a task may ask of the allocation that it belongs to.
class TaskOwner {
 public:
  virtual ~TaskOwner() = default;

  // Runs the allocation's own hooks, before those of an attempt.
  virtual io::Task<Result<>> prepare_for_task() = 0;
  virtual EnvMap group_env() const = 0;  // what those hooks add
  virtual void task_changed() = 0;
  virtual DownloadPace download_pace() const = 0;
};

// The shell around one TaskMachine: it carries out the machine's effects with the hooks, the driver, timers and the
// store, and feeds back what came of them. Loop thread only.
class TaskRunner final : private TaskActions {
 public:
  struct Parent {
    TaskOwner& owner;
    io::Scope& scope;  // of the runner's coroutines: the owner joins it before it destroys the runner
    std::shared_ptr<const AllocDir> directory;
  };
  // `task` is a part of `alloc`.
  TaskRunner(ClientContext& context, const TaskHookFactory& make_hooks, Parent parent,
             std::shared_ptr<const schema::Allocation> alloc, const schema::Task& task);

  const std::string& name() const { return name_; }
  const TaskSnapshot& snapshot() const { return machine_.snapshot(); }
  bool stays_listed() const { return stays_listed_; }
  bool ever_started() const { return snapshot().started_at.unix_ns != 0; }
  MonoTime begun() const { return begun_; }  // its first attempt; 0: there was none
  std::optional<MonoTime> download_advanced_at() const { return downloads_.advanced_at(); }
  bool isolated() const { return driver_.isolation != drivers::Isolation::kNone; }
  TaskInput input() const override { return hooks_.input(); }
  TaskEnv environment() const { return hooks_.input().env(); }
  SecretValues secrets() const { return hooks_.secrets(); }

  // Takes over what a former agent left, before any other call. A guessed record was not in the store, so the driver is
  // asked which attempt was the last.
  enum class Record : uint8_t { kStored, kGuessed };
  io::Task<void> restore(StoredTask stored, Record record);

  // From restore() until enter_boot(), this says that the machine has rebooted since the task was allowed to run.
  bool of_earlier_boot() const { return boot_id_ != context_.boot_id; }
  void enter_boot();
  bool started_in_this_boot() const { return ever_started() && !awaits_first_start_; }
  // Whether its own work may have ended with the last boot: it could change the host, or its files were not synced.
  bool work_lost_by_reboot() const;

  void open_gate();
  void kill(TaskEvent why, TaskMachine::KillMode mode, TaskMachine::KillMeaning meaning);
  // SIGKILL to what runs of it.
  io::Task<void> kill_now();
  void restart(std::string reason) override;
  void restart_unhealthy(std::string reason);  // counted by the restart policy
  void revive();
  void set_pause(TaskPause pause, std::string reason);
  // Writes the task's record as it is now. The runner need not outlive the write.
  io::Task<Result<>> save(io::Deadline deadline);
  void emit_event(TaskEvent event) override;
  // The hooks fill secrets/ again before the next attempt.
  void secrets_dropped() { secrets_lost_ = true; }
  // The restart policy, kill timeout and the like of a changed job apply from now on.
  void update(std::shared_ptr<const schema::Allocation> alloc, const schema::Task& task);

  // kUnavailable when the task does not run.
  io::Task<Result<>> signal(int number, std::string name, std::string reason = "User requested");
  io::Task<Result<drivers::TaskStats>> stats();
  io::Task<Result<kernel::Fd>> held_socket() { return process_.held_socket(); }
  // Whether the driver has an attempt, whose processes may run. The next three are those of drivers::Task.
  bool has_process() const { return process_.exists(); }
  io::Task<Result<>> pause(MonoTime until) { return process_.pause(until); }
  io::Task<Result<>> resume() { return process_.resume(); }
  io::Task<Result<>> extend_lease(MonoTime end) override { return process_.extend_lease(end); }
  io::Task<Result<>> write_logs(MonoTime until) { return process_.write_logs(until); }  // as drivers::Task has it
  io::Task<Result<std::unique_ptr<drivers::ExecSession>>> exec(drivers::ExecRequest request) override;

  // Lets go of the driver's task without ending it: the agent leaves.
  void detach();
  // The first half of a restart, of which the machine's next boot makes the second (ClientContext::machine_ends is set).
  // Returns when nothing of the task runs, or at the deadline.
  io::Task<void> end_with_machine(io::Deadline deadline);
  // Destroys what the driver still holds of an attempt that has ended.
  io::Task<void> release();

 private:
  void restart_listed(std::string reason) override;
  void fail(TaskEvent why, TaskMachine::KillMode mode) override;
  io::Task<void> signal(std::string name, std::string reason) override;
  void update_env(const TaskHook& hook, HookEnv env) override { hooks_.update_env(hook, std::move(env)); }
  io::Task<Result<>> await_complete_env(std::stop_token stop) override;

  TaskInput facts() const;
  Moment now() const { return {context_.loop.wall(), context_.without_servers()}; }
  StateWrite record() const;
  void note_download(TaskEvent event, schema::TaskDownload download);
  void apply(const TaskEffects& effects);
  void carry_out(const TaskEffect& effect);

  io::Task<void> run_timer(uint64_t serial, Duration delay);
  io::Task<void> prepare();
  io::Task<Result<>> start_process();
  io::Task<void> start();
  io::Task<void> report_slow_start(std::stop_token started);
  void watch();
  io::Task<void> watch_exit();
  io::Task<void> stop(int signal, Duration grace);
  io::Task<void> clear_away(std::shared_ptr<drivers::Task> ended);
  io::Task<void> find_attempt(const StoredTask& stored);
  void note_unsynced();
  io::Task<void> await_sync(uint64_t serial);
  void restore_boot(StoredTask& stored, Record record);

  ClientContext& context_;
  Parent parent_;
  std::shared_ptr<const schema::Allocation> alloc_;
  std::shared_ptr<const schema::Task> task_;
  const std::string name_;
  log::Logger logger_;
  drivers::Capabilities driver_;
  bool has_driver_ = false;

  TaskMachine machine_;
  TaskProcess process_;
  TaskFiles files_;
  HookChain hooks_;
  HookOutput prepared_;  // until the start: its descriptors keep volumes from being unmounted

  DownloadMeter downloads_;
  ReportPacer download_reports_;
  MonoTime begun_;
  bool prepared_once_ = false;
  std::string boot_id_ = context_.boot_id;
  bool awaits_first_start_ = false;  // since a reboot
  bool unsynced_ = false;
  uint64_t sync_serial_ = 0;
  bool secrets_lost_ = false;
  bool stays_listed_ = false;  // until the restart under way has succeeded or failed
  bool detached_ = false;
  uint64_t timer_serial_ = 0;
  io::Event changed_;  // pulsed
  std::stop_source prepare_stop_{std::nostopstate}, watch_stop_{std::nostopstate};
};

}  // namespace steppe::client
