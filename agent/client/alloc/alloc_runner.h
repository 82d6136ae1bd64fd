#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "agent/client/context/alloc_dir.h"
#include "agent/client/lifecycle/alloc_machine.h"
#include "agent/client/context/client_context.h"
#include "agent/client/context/task_group.h"
#include "agent/client/lifecycle/health_machine.h"
#include "agent/client/services/alloc_services.h"
#include "agent/client/task/task_runner.h"
#include "init/io/scope.h"

namespace steppe::schema {
class TaskGroup;
}

namespace steppe::client {

// One alloc on this node: its directory, its tasks in their order, its health, its limits. Loop thread.
class AllocRunner final : public TaskOwner, private ServiceOwner {
 public:
  // `changed` is called whenever status() may differ.
  AllocRunner(ClientContext& context, std::unique_ptr<schema::Allocation> alloc, std::function<void()> changed);
  ~AllocRunner() override;

  // Builds the directory and starts the tasks; or, with what a former agent stored, takes hold of them again.
  void start();
  void restore(StoredAlloc stored);

  // A newer picture from the server: desired status, in-place changes of the job.
  void update(std::unique_ptr<schema::Allocation> alloc);
  void request_stop(TaskMachine::KillMode mode);
  // Its node hears no server, and its job wants it ended then. Without effect on what ends anyway.
  void end_cut_off();
  // Ends every task, forgets the alloc and removes its directory. At most once. kCancelled when stopped while a task still
  // runs: then all is as it was, but for the tasks' being told to end.
  io::Task<Result<>> destroy(std::stop_token stop = {});
  // Lets go: tasks go on, the object may be destroyed after it returns.
  io::Task<void> detach();
  // The machine goes down: ends what runs, in the order in which tasks are killed, each by its signal and within its time. To the servers, and on
  // record, these are restarts, of which the machine's next start makes the second half. What runs at `deadline` still runs.
  io::Task<void> end_with_machine(io::Deadline deadline);
  // Returns once every task is dead.
  io::Task<Result<>> wait_finished(io::Deadline deadline);

  const schema::Allocation& alloc() const override { return *alloc_; }
  const AllocDir& directory() const override { return *directory_; }
  bool has_directory() const { return directory_.has_value(); }
  void task_changed() override;

  // What the server wants to know: id, status, task states, health, times.
  std::unique_ptr<schema::Allocation> status() const;
  bool finished() const;
  // Still finding out what the former agent left: status() would say less than the servers know.
  bool recovering() const { return recovering_; }
  bool desired_to_run() const;
  WallTime finished_at() const;
  // By how much it is over its ephemeral_disk, as last seen; what cannot be measured is over by any amount.
  uint64_t disk_over() const { return disk_over_; }
  bool ending_for_disk() const { return ended_for_disk_ && !finished(); }
  // Fails its tasks for that. `shortage` says why now.
  void end_for_disk(std::string_view shortage);

  // Another node fetches its ephemeral disk, or waits to: the alloc is no garbage until that one has not asked for a while.
  void note_disk_wanted();
  bool disk_wanted() const;
  bool destroyed() const { return destroyed_; }

  TaskRunner* task(std::string_view name);
  const std::vector<std::unique_ptr<TaskRunner>>& tasks() const { return tasks_; }
  // Dead tasks too. kInvalid once the servers want the alloc to be over.
  Result<> restart_all(std::string reason);

 private:
  // alloc_service_owner.cc
  const TaskSnapshot& snapshot_of(const std::string& task) const override;
  TaskEnv environment_of(const std::string& task) const override;
  io::Task<Result<std::unique_ptr<drivers::ExecSession>>> exec_in(std::string task, drivers::ExecRequest request) override;
  void restart_unhealthy(const std::string& task, std::string reason) override;
  void tell(const std::string& task, std::string message) override;
  void checks_changed() override { schedule_step(); }
  void start_services();
  void step_services();

  io::Task<void> run(std::optional<StoredAlloc> stored);
  io::Task<void> recover_tasks(StoredAlloc stored);
  io::Task<void> wait_for_previous();
  io::Task<bool> fetch_previous_disk();
  io::Task<void> stop_after(Duration delay);
  io::Task<void> watch_disk();
  void judge_disk(const kernel::TreeUsage& usage);
  io::Task<void> wake_health(uint64_t serial, MonoTime at);
  void limit_run_time();
  io::Task<void> end_run_time(uint64_t serial, Duration left);
  io::Task<void> move_secrets();
  void step();
  void step_health();
  void fail_setup(const Error& error);
  void update_tasks();
  void fail_tasks(const Error& error);
  std::vector<TaskView> views() const;
  void schedule_step();
  void start_timers();

  ClientContext& context_;
  std::unique_ptr<schema::Allocation> alloc_;
  std::function<void()> changed_;
  io::Scope scope_;
  log::Logger logger_;
  std::optional<AllocDir> directory_;
  std::vector<std::unique_ptr<TaskRunner>> tasks_;
  std::optional<AllocMachine> machine_;
  std::optional<HealthMachine> health_;
  std::optional<AllocServices> services_;  // absent: the client has no service host
  std::optional<bool> healthy_;
  WallTime healthy_at_;
  uint64_t health_serial_ = 0;
  io::Event finished_event_;
  std::optional<std::string> setup_error_;
  bool step_scheduled_ = false;
  bool recovering_ = false;
  bool ready_ = false;  // tasks exist and were restored
  bool detached_ = false;
  bool destroyed_ = false;
  bool secrets_there_ = true;  // in memory; not while they are taken away or put back
  bool moving_secrets_ = false;
  bool watching_disk_ = false;
  uint64_t disk_over_ = 0;
  bool ended_for_disk_ = false;
  std::string disk_excess_;  // in words; "" while it is not over
  uint64_t run_limit_serial_ = 0;
  std::optional<TaskMachine::KillMode> stop_asked_;
  bool cut_off_ = false;  // while it was being set up
  bool stop_delayed_ = false;  // by the group's shutdown_delay, now or before
  std::stop_source fetching_;  // of the disk
  bool fetches_ = false;
  std::string disk_note_;  // what came of that, for the tasks' events
  std::optional<MonoTime> disk_asked_;
};

// In which way `usage` is more than the limit allows; "" when it is not.
std::string disk_excess(const kernel::TreeUsage& usage, uint64_t limit_mb);

}  // namespace steppe::client
