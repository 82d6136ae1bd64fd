#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "agent/client/alloc/alloc_disk.h"
#include "agent/client/context/task_group.h"
#include "agent/client/hooks/hook_factories.h"
#include "agent/client/lifecycle/alloc_machine.h"
#include "agent/client/lifecycle/health_machine.h"
#include "agent/client/task/task_runner.h"

namespace steppe::client {

// One allocation on this node: the shell around its AllocMachine and HealthMachine, with its directory, its tasks and its
// hooks. Loop thread only.
class AllocRunner final : private TaskOwner, private AllocActions {
 public:
  // `context` and `hooks` outlive it. `changed` is called whenever status() may differ.
  AllocRunner(ClientContext& context, const HookFactories& hooks, std::unique_ptr<schema::Allocation> alloc,
              std::function<void()> changed);
  ~AllocRunner() override;

  // Builds the directory and starts the tasks; or, with what a former agent stored, takes hold of them again.
  void start();
  void restore(StoredAlloc stored);

  // After a reboot, restore() starts no task until allow_start(): the allocation may have been replaced meanwhile.
  // allow_start() may come before restore() has found that out.
  void allow_start();
  bool held() const { return held_; }

  // A newer picture from the servers: the desired status, changes of the job in place.
  void update(std::unique_ptr<schema::Allocation> alloc);
  void request_stop(TaskMachine::KillMode mode);
  // The node hears no server, and the job wants its tasks ended then. Without effect on what ends anyway.
  void end_cut_off();
  // Fails the tasks of an allocation that is over its ephemeral_disk. `shortage` says why now.
  void end_for_disk(std::string_view shortage);
  // After end_for_disk(): its tasks get no time to stop, in which they would fill the rest of the disk.
  void kill_for_disk();
  // Has its disk measured now instead of at the next interval. disk_measured() is false until that is done.
  void measure_disk() { disk_wanted_.set(); }
  bool disk_measured() const { return !watching_disk_ || !disk_wanted_.is_set(); }
  // Withdraws its services, lets the group's shutdown_delay pass, and restarts. kAllTasks revives those that have ended.
  // kInvalid once the servers want the allocation to be over.
  enum class Restart : uint8_t { kRunningTasks, kAllTasks };
  Result<> restart(Restart which, const std::string& reason);

  // Overrides the schedule of one of its tasks. kNone returns to the schedule.
  void override_schedule(TaskRunner& task, TaskPause pause);
  bool has_paused_task() const;

  // These two serve a node that goes back to an earlier version. The first fails all tasks. The second revives an allocation
  // that the servers have stopped, also across reboots, until update() repeats their order. False: it is being removed.
  void give_up(const std::string& reason);
  bool run_again(const std::string& reason);

  // Ends every task, forgets the allocation and removes its directory, once. kCancelled when stopped while a task still
  // runs: then all is as it was, except that the tasks have been told to end.
  io::Task<Result<>> destroy(std::stop_token stop = {});
  // Lets go: the tasks go on. The object may be destroyed after detach() has returned. begin_detach() does not wait, so
  // that many allocations can let go side by side.
  void begin_detach();
  io::Task<void> detach();
  // The machine goes down: withdraws the services, lets the shutdown_delay pass, and ends the tasks in their kill order,
  // each by its signal and within its time. To the servers, and on record,
  // these are restarts that the machine's next boot completes. What runs at `deadline` still runs.
  io::Task<void> end_with_machine(io::Deadline deadline);
  // Returns once every task is dead.
  io::Task<Result<>> wait_finished(io::Deadline deadline);

  const schema::Allocation& alloc() const { return *alloc_; }
  bool has_directory() const { return disk_.directory() != nullptr; }
  const AllocDir& directory() const { return *disk_.directory(); }
  AllocDisk& disk() { return disk_; }
  TaskRunner* task(std::string_view name) const;  // null: there is none, or not yet
  const std::vector<std::unique_ptr<TaskRunner>>& tasks() const { return tasks_; }

  // What the servers want to know: id, status, task states, health, times.
  std::unique_ptr<schema::Allocation> status() const;
  bool finished() const;
  WallTime finished_at() const;
  // It is still finding out what the former agent left: status() would say less than the servers know.
  bool recovering() const { return recovering_; }
  bool desired_to_run() const;
  // It has been told to end, or ends by itself. Its tasks may still run.
  bool stopping() const { return stop_asked_ || (machine_ && machine_->stopping() && !rests()); }
  // Its tasks have ended well, and it stays so that they are not started again. It has not finished.
  bool rests() const;
  // Whether its hooks find nothing wrong with the tasks as they are now.
  bool checks_pass() const { return ready_ && !step_scheduled_ && !hook_report().unhealthy; }
  bool ending_for_disk() const { return ended_for_disk_ && !finished(); }
  bool destroyed() const { return destroyed_; }
  std::optional<bool> healthy() const { return healthy_; }
  // Whether the servers may know of healthy(). An earlier agent's verdict counts as sent.
  bool verdict_sent() const { return verdict_sent_; }
  void note_reported() { verdict_sent_ = true; }

 private:
  io::Task<Result<>> prepare_for_task() override;
  EnvMap group_env() const override { return hook_report().env; }
  void task_changed() override;
  DownloadPace download_pace() const override;

  TaskEnv env_of(const std::string& task) const override;
  std::string without_secrets(std::string text) const override;
  void emit_event(const std::string& task, const TaskEvent& event) override;
  void restart_unhealthy(const std::string& task, const std::string& reason) override;
  io::Task<Result<std::unique_ptr<drivers::ExecSession>>> exec(std::string task, drivers::ExecRequest request) override;
  void report_changed() override { schedule_step(); }

  AllocInput hook_input() const;
  AllocReport hook_report() const;
  void notify_hooks();
  io::Task<void> release_hooks();
  io::Task<void> await_leave_to_stop(io::Deadline deadline);

  io::Task<void> run(std::optional<StoredAlloc> stored);
  io::Task<void> recover_tasks(StoredAlloc stored);
  void begin();
  void recover_hooks();
  void enter_boot();
  void repeat_prestart_tasks();
  void fail_setup(const Error& error);
  void update_tasks();
  void fail_tasks(const TaskEvent& why);
  std::vector<TaskView> views() const;

  void schedule_step();
  io::Task<void> step();
  io::Task<void> release_or_revive();
  bool has_final_verdict() const;
  void step_health();
  std::string awaited() const;
  std::optional<MonoTime> download_advanced_at() const;
  io::Task<void> wake_health(uint64_t serial, MonoTime at);
  void limit_run_time();
  io::Task<void> end_run_time(uint64_t serial, Duration left);
  void announce_shutdown_delay(Duration delay);
  io::Task<void> stop_after(Duration delay);
  io::Task<void> restart_after(Duration delay, Restart which, std::string reason);
  void restart_now(Restart which, const std::string& reason);
  bool restarting() const;
  io::Task<void> watch_disk();

  // These are in alloc_hours.cc.
  void keep_hours();
  void follow_schedule(TaskRunner& task);
  io::Task<void> watch_hours();
  std::optional<std::vector<TaskView>> views_for_health() const;

  void describe_failed_setup(schema::Allocation& out) const;
  std::string description(ClientStatus status) const;

  ClientContext& context_;
  const HookFactories& factories_;
  std::shared_ptr<const schema::Allocation> alloc_;
  std::function<void()> changed_;
  io::Scope scope_;
  log::Logger logger_;
  AllocDisk disk_;
  AllocHooks hooks_;
  std::vector<std::unique_ptr<TaskRunner>> tasks_;

  std::optional<AllocMachine> machine_;
  std::optional<TaskMachine::KillMode> stop_asked_;
  std::optional<std::string> setup_error_;
  io::Event set_up_, finished_event_;
  uint64_t run_limit_serial_ = 0;

  std::optional<HealthMachine> health_;
  std::optional<bool> healthy_;
  bool verdict_sent_ = true;
  bool has_waited_ = false;  // for another group or for the end of a pause, at the last step
  bool was_healthy_ = false;  // before an update in place
  WallTime healthy_at_;
  uint64_t health_serial_ = 0;
  std::map<std::string, uint64_t> restarted_attempts_;  // by task: what the last restart() is to end

  bool recovering_ = false;
  bool held_ = false, start_allowed_ = false;
  bool ready_ = false;  // the tasks exist and were restored
  bool step_scheduled_ = false;
  bool cut_off_ = false;  // while it was being set up
  bool stop_delayed_ = false;  // by the group's shutdown_delay, now or before
  bool released_ = false;  // the secrets and the hooks are released, or on their way out or back
  bool releasing_ = false;  // release_or_revive() runs
  io::Event disk_wanted_{context_.loop};
  bool watching_disk_ = false;
  bool watching_hours_ = false;
  bool was_paused_ = false;  // at the last step
  bool ended_for_disk_ = false;
  bool detached_ = false;
  bool destroy_asked_ = false, destroyed_ = false;
};

}  // namespace steppe::client
