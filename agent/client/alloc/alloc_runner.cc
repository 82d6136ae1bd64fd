#include "agent/client/alloc/alloc_runner.h"

#include <algorithm>
#include <format>

#include "agent/client/alloc/alloc_job.h"
#include "agent/client/alloc/reboot_rules.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/job.pb.h"
#include "agent/schema/node.pb.h"
#include "init/base/text.h"

namespace steppe::client {
namespace {

AllocDisk::Past past_of(const std::optional<StoredAlloc>& stored) {
  if (!stored) return AllocDisk::Past::kNew;

  const auto was_started = [](const StoredTask& task) { return task.snapshot.attempt > 0; };
  return std::ranges::any_of(stored->tasks, was_started) ? AllocDisk::Past::kBegun : AllocDisk::Past::kRecorded;
}

TaskEvent disk_event(const schema::Allocation& alloc, std::string message) {
  TaskEvent exceeded = event::with_detail(event::kDiskExceeded, "disk_limit", std::to_string(disk_limit_mb(alloc)));
  exceeded.message = std::move(message);
  return exceeded;
}

// A device of a fleet would otherwise stay failing after a slow start.
bool may_recover(const ClientContext& context, const schema::Allocation& alloc) {
  return alloc.update_order().judged_alone() || context.lets_unhealthy_recover();
}

}  // namespace

AllocRunner::AllocRunner(ClientContext& context, const HookFactories& hooks, std::unique_ptr<schema::Allocation> alloc,
                         std::function<void()> changed)
    : context_(context),
      factories_(hooks),
      alloc_(std::move(alloc)),
      changed_(std::move(changed)),
      scope_(context.loop),
      logger_(context.logger.with({{"alloc_id", alloc_->id()}})),
      disk_(context, logger_, alloc_->id(), [this] { changed_(); }),
      set_up_(context.loop),
      finished_event_(context.loop) {}

AllocRunner::~AllocRunner() = default;

// ---- Setting up ----

void AllocRunner::start() { scope_.spawn(run(std::nullopt)); }

void AllocRunner::restore(StoredAlloc stored) {
  recovering_ = true;
  scope_.spawn(run(std::move(stored)));
}

io::Task<void> AllocRunner::run(std::optional<StoredAlloc> stored) {
  const std::shared_ptr<const schema::Allocation> alloc = alloc_;  // an update may come meanwhile
  const schema::TaskGroup* group = group_of(*alloc);
  if (group == nullptr)
    co_return fail_setup(Error(Code::kInvalid, std::format("the job has no group \"{}\"", alloc->task_group())));

  machine_.emplace(task_roles(*alloc));
  hooks_ = factories_.for_alloc({context_.loop, *this, scope_}, hook_input());
  const Result<> built = co_await disk_.build(alloc, past_of(stored), scope_.token());
  if (detached_) co_return;
  if (!built.ok()) co_return fail_setup(built.error());

  for (const schema::Task& task : group->tasks()) {
    TaskRunner::Parent parent{*this, scope_, disk_.directory()};
    tasks_.push_back(std::make_unique<TaskRunner>(context_, factories_.for_task, std::move(parent), alloc, task));
  }
  update_tasks();

  // The servers or its directory may say that it has run here although there is no record of it. Then too the drivers are
  // asked, so that nothing is started twice.
  recovering_ = stored || seen_running(*alloc_) || !directory().fresh();
  if (recovering_) co_await recover_tasks(stored ? *std::move(stored) : StoredAlloc());
  if (!detached_) begin();
}

// Each task by its record; one without a record by what the servers know of it.
io::Task<void> AllocRunner::recover_tasks(StoredAlloc stored) {
  healthy_ = stored.health;
  for (const std::unique_ptr<TaskRunner>& task : tasks_) {
    if (detached_) co_return;

    const auto record = std::ranges::find(stored.tasks, task->name(), &StoredTask::name);
    if (record == stored.tasks.end()) {
      co_await task->restore(guess_from_server(*alloc_, task->name()), TaskRunner::Record::kGuessed);
      continue;
    }

    // Directories may be in a machine's memory, or on a disk that was replaced, and the records elsewhere.
    if (directory().fresh()) record->prepared_once = false;
    co_await task->restore(*record, TaskRunner::Record::kStored);
  }

  // Without a task's record, nothing says in which boot the allocation arrived.
  const bool undated = stored.alloc != nullptr && stored.tasks.empty() && !context_.boot_id.empty();
  held_ = (undated || std::ranges::any_of(tasks_, &TaskRunner::of_earlier_boot)) &&
          std::ranges::none_of(views(), &TaskView::running) && !machine_->finished(views());
}

void AllocRunner::begin() {
  update_tasks();
  for (const std::unique_ptr<TaskRunner>& task : tasks_) {
    if (task->snapshot().events.empty()) task->emit_event(event::plain(event::kReceived));
    if (const auto& note = disk_.inheritance_note()) task->emit_event(*note);
  }

  ready_ = true;
  keep_hours();
  set_up_.set();
  if (std::exchange(recovering_, false) && !held_) recover_hooks();
  for (const std::unique_ptr<TaskRunner>& task : tasks_) {
    if (held_ && task->of_earlier_boot() && task->snapshot().phase != TaskPhase::kDead)
      task->emit_event(
          event::with_message(event::kNodeRebooted, "The node has rebooted, and asks the servers what to start"));
  }

  if (stop_asked_) machine_->request_stop(*stop_asked_);
  if (cut_off_) machine_->cut_off();
  if (const std::optional<HealthPolicy> policy = health_policy(*alloc_); policy && !has_final_verdict())
    health_.emplace(*policy, machine_->roles(), context_.loop.now());

  if (!finished()) scope_.spawn(watch_disk());
  limit_run_time();
  schedule_step();
}

void AllocRunner::recover_hooks() {
  const AllocInput input = hook_input();
  for (const std::unique_ptr<AllocHook>& hook : hooks_) hook->recover(input);
}

void AllocRunner::fail_setup(const Error& error) {
  logger_.error("alloc cannot be set up", {{"error", error}});
  setup_error_ = to_utf8(error.message());
  recovering_ = false;

  set_up_.set();
  finished_event_.set();
  changed_();
}

// ---- After a reboot ----

void AllocRunner::allow_start() {
  if (!std::exchange(start_allowed_, true) && held_) schedule_step();
}

void AllocRunner::enter_boot() {
  held_ = false;
  if (!machine_->stopping()) repeat_prestart_tasks();
  for (const std::unique_ptr<TaskRunner>& task : tasks_) task->enter_boot();
  recover_hooks();
}

void AllocRunner::repeat_prestart_tasks() {
  const std::vector<TaskRole>& roles = machine_->roles();
  const std::vector<TaskView> now = views();
  bool main_is_to_run = false;
  for (size_t i = 0; i < roles.size(); ++i)
    main_is_to_run = main_is_to_run || (roles[i].hook == Hook::kMain && !now[i].dead());
  if (!main_is_to_run || std::ranges::any_of(now, &TaskView::failed)) return;

  const AllocInput input = hook_input();
  const bool undone =
      std::ranges::any_of(hooks_, [&](const auto& hook) { return hook->reboot_undoes_prestart(input); });
  for (size_t i = 0; i < roles.size(); ++i) {
    if (roles[i].hook != Hook::kPrestart || !now[i].dead() || (!undone && !tasks_[i]->work_lost_by_reboot())) continue;

    tasks_[i]->revive();
    tasks_[i]->emit_event(
        event::with_message(event::kNodeRebooted, "The task runs again, since the reboot may have undone its work"));
  }
}

// ---- Hooks ----

AllocInput AllocRunner::hook_input() const {
  AllocInput input{.alloc = alloc_, .node = context_.node};
  if (finished()) input.phase = AllocInput::Phase::kFinished;
  else if (held_ || context_.machine_ends || stop_asked_ || restarting() || (machine_ && machine_->stopping()))
    input.phase = AllocInput::Phase::kStopping;

  for (const std::unique_ptr<TaskRunner>& task : tasks_)
    input.tasks.push_back({task->name(), task->snapshot().phase, task->snapshot().attempt, task->stays_listed(),
                           task->snapshot().is_paused()});
  return input;
}

AllocReport AllocRunner::hook_report() const {
  const AllocInput input{.alloc = alloc_, .node = context_.node};
  AllocReport merged;
  for (const std::unique_ptr<AllocHook>& hook : hooks_) {
    AllocReport report = hook->report(input);
    merged.env.merge(report.env);
    if (!merged.network) merged.network = std::move(report.network);
    if (merged.unhealthy) continue;
    merged.unhealthy = std::move(report.unhealthy);
    merged.unhealthy_cause = std::move(report.unhealthy_cause);
  }
  return merged;
}

void AllocRunner::notify_hooks() {
  const AllocInput input = hook_input();
  for (const std::unique_ptr<AllocHook>& hook : hooks_) hook->watch(input);
}

io::Task<Result<>> AllocRunner::prepare_for_task() {
  const AllocInput input = hook_input();
  for (const std::unique_ptr<AllocHook>& hook : hooks_) {
    const MonoTime began = context_.loop.now();
    const Result<> prepared = co_await hook->prepare(input);
    hook->log_prepare(logger_, context_.loop.now() - began, prepared);
    if (!prepared.ok()) co_return prepared;
  }

  if (!detached_) notify_hooks();  // one may have waited for another
  co_return Result<>();
}

io::Task<void> AllocRunner::release_hooks() {
  for (size_t i = hooks_.size(); i > 0; --i) co_await hooks_[i - 1]->release();
}

io::Task<void> AllocRunner::await_leave_to_stop(io::Deadline deadline) {
  if (std::ranges::none_of(views(), &TaskView::running)) co_return;

  const AllocInput input = hook_input();
  for (const std::unique_ptr<AllocHook>& hook : hooks_) co_await hook->let_stop(input, deadline);
}

TaskEnv AllocRunner::env_of(const std::string& task) const {
  if (const TaskRunner* runner = this->task(task)) return runner->environment();

  return TaskEnv({.alloc = *alloc_,
                  .task = schema::Task::default_instance(),
                  .node = context_.node,
                  .region = context_.region,
                  .hooks = group_env()});
}

std::string AllocRunner::without_secrets(std::string text) const {
  for (const std::unique_ptr<TaskRunner>& runner : tasks_) text = runner->secrets().removed_from(text);
  return text;
}

void AllocRunner::emit_event(const std::string& task, const TaskEvent& event) {
  for (const std::unique_ptr<TaskRunner>& runner : tasks_) {
    if (task.empty() || runner->name() == task) runner->emit_event(event);
  }
}

void AllocRunner::restart_unhealthy(const std::string& task, const std::string& reason) {
  for (const std::unique_ptr<TaskRunner>& runner : tasks_) {
    if (task.empty() || runner->name() == task) runner->restart_unhealthy(reason);
  }
}

io::Task<Result<std::unique_ptr<drivers::ExecSession>>> AllocRunner::exec(std::string task,
                                                                          drivers::ExecRequest request) {
  TaskRunner* runner = task.empty() && tasks_.size() == 1 ? tasks_[0].get() : this->task(task);
  if (runner == nullptr)
    co_return Error(Code::kInvalid, "a script check needs `task`, the name of a task of its group");
  co_return co_await runner->exec(std::move(request));
}

// ---- Steps ----

std::vector<TaskView> AllocRunner::views() const {
  std::vector<TaskView> out;
  out.reserve(tasks_.size());
  for (const std::unique_ptr<TaskRunner>& task : tasks_)
    out.push_back(
        {task->snapshot().phase, task->snapshot().failed, task->started_in_this_boot(), task->snapshot().is_paused()});
  return out;
}

void AllocRunner::task_changed() {
  schedule_step();
  changed_();
}

// From the loop: a task's machine may be in the middle of telling us.
void AllocRunner::schedule_step() {
  if (ready_ && !detached_ && !std::exchange(step_scheduled_, true)) scope_.spawn(step());
}

io::Task<void> AllocRunner::step() {
  step_scheduled_ = false;
  if (detached_) co_return;

  keep_hours();
  if (held_ && !start_allowed_ && !machine_->stopping() && !finished()) {
    notify_hooks();
    co_return changed_();
  }
  if (held_) enter_boot();

  // No gate opens before the secrets are back in memory: what is rendered into them would be on the disk.
  if (released_ && !finished()) {
    if (!std::exchange(releasing_, true)) scope_.spawn(release_or_revive());
    co_return;
  }

  notify_hooks();  // before a gate opens: its task may need a port that a hook frees
  for (AllocEffect& effect : machine_->step(views())) {
    TaskRunner& task = *tasks_[effect.task];
    if (effect.kind == AllocEffect::Kind::kOpenGate) task.open_gate();
    else task.kill(std::move(effect.why), effect.mode, effect.meaning);
  }
  notify_hooks();
  step_health();

  if (finished()) {
    finished_event_.set();
    if (!released_ && !std::exchange(releasing_, true)) scope_.spawn(release_or_revive());
  }
  changed_();
}

// The allocation may be revived while it is released, and end again while it is revived.
io::Task<void> AllocRunner::release_or_revive() {
  while (!detached_ && released_ != finished()) {
    if (!std::exchange(released_, true)) {
      co_await disk_.drop_secrets();
      for (const std::unique_ptr<TaskRunner>& task : tasks_) task->secrets_dropped();
      co_await release_hooks();
      continue;
    }

    const Result<> restored = co_await disk_.restore_secrets(alloc_);
    released_ = false;
    if (!restored.ok() && !detached_) fail_tasks(setup_failure(restored.error()));
  }

  releasing_ = false;
  if (!finished()) schedule_step();
}

void AllocRunner::fail_tasks(const TaskEvent& why) {
  for (const std::unique_ptr<TaskRunner>& task : tasks_)
    task->kill(why, TaskMachine::KillMode::kNoDelay, TaskMachine::KillMeaning::kFail);
}

std::string AllocRunner::awaited() const {
  for (const std::unique_ptr<TaskRunner>& task : tasks_) {
    if (std::string group = awaited_group(task->snapshot()); !group.empty()) return group;
  }
  return "";
}

DownloadPace AllocRunner::download_pace() const { return client::download_pace(*alloc_, *context_.node); }

std::optional<MonoTime> AllocRunner::download_advanced_at() const {
  std::optional<MonoTime> last;
  for (const std::unique_ptr<TaskRunner>& task : tasks_) last = std::max(last, task->download_advanced_at());
  return last;
}

bool AllocRunner::has_final_verdict() const { return healthy_ && (*healthy_ || !may_recover(context_, *alloc_)); }

void AllocRunner::step_health() {
  if (!health_ || has_final_verdict() || context_.machine_ends) return;
  if (stop_asked_ && alloc_->deployment_id().empty()) return;  // no drain asks any more

  // The deadline begins anew after a wait for another group, and after a pause.
  const std::optional<std::vector<TaskView>> judged = views_for_health();
  const bool had_waited = std::exchange(has_waited_, !judged || !awaited().empty());
  if (!judged || has_waited_) return;
  if (const auto policy = had_waited ? health_policy(*alloc_) : std::nullopt)
    health_.emplace(*policy, machine_->roles(), context_.loop.now());
  if (const std::optional<MonoTime> advanced_at = download_advanced_at()) health_->note_download(*advanced_at);

  std::vector<uint64_t> restarts;
  restarts.reserve(tasks_.size());
  for (const std::unique_ptr<TaskRunner>& task : tasks_) restarts.push_back(task->snapshot().restarts);

  const AllocReport report = hook_report();
  const std::optional<std::string>& trouble = report.unhealthy;
  const auto checks = trouble ? HealthMachine::Checks::kFail : HealthMachine::Checks::kPass;
  const uint64_t restarts_before = health_->restarts_seen();
  std::optional<bool> verdict = health_->step(*judged, restarts, context_.loop.now(), checks);
  const uint64_t restarts_now = health_->restarts_seen();
  const auto gives_up = [&](const auto& hook) { return hook->has_restarted_too_often(hook_input(), restarts_now); };
  if (!verdict && restarts_now != restarts_before && std::ranges::any_of(hooks_, gives_up)) verdict = false;
  if (!verdict) {
    if (const auto wake = health_->wake()) scope_.spawn(wake_health(++health_serial_, *wake));
    return;
  }

  if (const auto policy = !*verdict && may_recover(context_, *alloc_) ? health_policy(*alloc_) : std::nullopt) {
    constexpr Duration kNextLook = std::chrono::seconds(10);
    health_.emplace(*policy, machine_->roles(), context_.loop.now());
    if (!std::ranges::all_of(*judged, &TaskView::dead))
      scope_.spawn(wake_health(++health_serial_, context_.loop.now() + kNextLook));
    if (healthy_) return;
  }

  if (!*verdict && trouble)
    emit_event("", event::with_cause(event::with_message(event::kAllocUnhealthy, *trouble), report.unhealthy_cause));
  healthy_ = verdict;
  verdict_sent_ = false;
  healthy_at_ = context_.loop.wall();
  logger_.info(*verdict ? "alloc is healthy" : "alloc is unhealthy");
  context_.state.post(StateWrite::health(alloc_->id(), *verdict));
  changed_();
}

io::Task<void> AllocRunner::wake_health(uint64_t serial, MonoTime at) {
  const Result<> slept = co_await io::sleep_until(context_.loop, at, scope_.token());
  if (slept.ok() && serial == health_serial_ && !detached_) step_health();
}

// ---- Limits ----

// From when its first task began on, whoever was the agent then.
void AllocRunner::limit_run_time() {
  ++run_limit_serial_;
  const Duration limit = run_limit(*alloc_);
  if (limit <= Duration::zero() || finished() || has_paused_task()) return;

  const MonoTime now = context_.loop.now();
  MonoTime begun = now;
  for (const std::unique_ptr<TaskRunner>& task : tasks_) {
    if (task->begun().ns != 0) begun = std::min(begun, task->begun());
  }
  scope_.spawn(end_run_time(run_limit_serial_, std::max(limit - (now - begun), Duration::zero())));
}

io::Task<void> AllocRunner::end_run_time(uint64_t serial, Duration left) {
  const Result<> slept = co_await io::sleep_for(context_.loop, left, scope_.token());
  if (!slept.ok() || serial != run_limit_serial_ || detached_ || finished()) co_return;

  // The limit counts from when a download last advanced.
  const std::optional<MonoTime> advanced_at = download_advanced_at();
  const Duration more = advanced_at ? *advanced_at + run_limit(*alloc_) - context_.loop.now() : Duration::zero();
  if (more > Duration::zero()) co_return scope_.spawn(end_run_time(serial, more));

  logger_.info("max_run_duration is over");
  machine_->run_time_over();
  schedule_step();
}

io::Task<void> AllocRunner::watch_disk() {
  if (std::exchange(watching_disk_, true)) co_return;

  // A look takes over a millisecond, so a crowded node looks less often. A disk that fills has all measured at once.
  constexpr int kLooksInInterval = 125;
  ++context_.watched_disks;
  while (!finished()) {
    const Duration pause =
        context_.disk_interval * std::max(context_.watched_disks, kLooksInInterval) / kLooksInInterval;
    (void)co_await disk_wanted_.wait(io::Deadline::in(context_.loop, pause, scope_.token()));
    if (scope_.token().stop_requested()) break;

    std::vector<int> pids;
    for (const std::unique_ptr<TaskRunner>& task : tasks_) {
      const Result<drivers::TaskStats> stats = co_await task->stats();
      if (stats.ok()) pids.insert(pids.end(), stats->pids.begin(), stats->pids.end());
    }
    if (detached_ || finished()) break;

    const bool went_over = co_await disk_.measure(std::move(pids), disk_limit_mb(*alloc_));
    disk_wanted_.reset();
    if (!went_over || detached_ || finished()) continue;
    if (context_.hold_to_disk) end_for_disk("this node ends what does");
    else emit_event("", disk_event(*alloc_, disk_.excess() + ": it goes on as long as the node's disk has room"));
  }
  --context_.watched_disks;
  watching_disk_ = false;
}

void AllocRunner::end_for_disk(std::string_view shortage) {
  if (std::exchange(ended_for_disk_, true)) return;

  logger_.warn("alloc is ended for its use of the disk", {{"why", disk_.excess()}, {"because", shortage}});
  fail_tasks(disk_event(*alloc_, std::format("{}, and {}", disk_.excess(), shortage)));
}

void AllocRunner::kill_for_disk() {
  for (const std::unique_ptr<TaskRunner>& task : tasks_) scope_.spawn(task->kill_now());
}

// ---- What the servers and operators ask ----

void AllocRunner::update(std::unique_ptr<schema::Allocation> alloc) {
  // The servers send the job only where it differs from what we hold.
  if (!alloc->has_job() && alloc_->has_job()) *alloc->mutable_job() = alloc_->job();
  const std::shared_ptr<const schema::Allocation> before = std::exchange(alloc_, std::move(alloc));
  context_.state.post(StateWrite::alloc(*alloc_));
  update_tasks();

  if (!desired_to_run()) {
    if (alloc_->desired_transition().no_shutdown_delay()) request_stop(TaskMachine::KillMode::kNoDelay);
    else if (client::desired_to_run(*before)) request_stop(TaskMachine::KillMode::kOrderly);
    return;
  }
  if (!ready_) return;  // begin() reads the newest picture

  keep_hours();
  notify_hooks();
  if (run_limit(*alloc_) != run_limit(*before)) limit_run_time();

  const bool new_deployment = !alloc_->deployment_id().empty() && alloc_->deployment_id() != before->deployment_id();
  if (const std::optional<HealthPolicy> policy = health_policy(*alloc_); policy && new_deployment) {
    was_healthy_ = healthy_.value_or(was_healthy_);
    healthy_.reset();
    health_.emplace(*policy, machine_->roles(), context_.loop.now());
    step_health();
  }
}

// An allocation that is told to stop may come with another version of its job. Its tasks end by the one that they ran with.
void AllocRunner::update_tasks() {
  const schema::TaskGroup* group = group_of(*alloc_);
  if (group == nullptr || !desired_to_run()) return;

  for (const schema::Task& task : group->tasks()) {
    if (TaskRunner* runner = this->task(task.name())) runner->update(alloc_, task);
  }
}

void AllocRunner::request_stop(TaskMachine::KillMode mode) {
  stop_asked_ = mode;
  disk_.stop_inheriting();
  if (!ready_) return;
  notify_hooks();

  const schema::TaskGroup* group = group_of(*alloc_);
  const Duration delay(group != nullptr && mode == TaskMachine::KillMode::kOrderly ? group->shutdown_delay() : 0);
  const auto delays = [input = hook_input()](const auto& hook) { return hook->delays_stop(input); };
  const bool waits =
      delay > Duration::zero() || (mode == TaskMachine::KillMode::kOrderly && std::ranges::any_of(hooks_, delays));
  if (waits && !machine_->stopping() && std::ranges::any_of(views(), &TaskView::running)) {
    if (!std::exchange(stop_delayed_, true)) scope_.spawn(stop_after(delay));
    return;
  }

  machine_->request_stop(mode);
  schedule_step();
}

void AllocRunner::announce_shutdown_delay(Duration delay) {
  for (const std::unique_ptr<TaskRunner>& task : tasks_) {
    if (task->snapshot().state() == "running") task->emit_event(event::shutdown_delay(delay));
  }
}

// The group's shutdown_delay: its tasks go on serving, and their own delays come after it.
io::Task<void> AllocRunner::stop_after(Duration delay) {
  if (delay > Duration::zero()) announce_shutdown_delay(delay);
  const Result<> slept = co_await io::sleep_for(context_.loop, delay, scope_.token());
  if (!slept.ok() || detached_) co_return;

  co_await await_leave_to_stop({.stop = scope_.token()});
  if (detached_ || !stop_asked_) co_return;
  machine_->request_stop(TaskMachine::KillMode::kOrderly);
  schedule_step();
}

void AllocRunner::end_cut_off() {
  if (finished() || (ready_ ? machine_->stopping() : cut_off_)) return;

  logger_.warn("alloc is ended: no server was heard for longer than its stop_on_client_after");
  cut_off_ = true;
  if (ready_) machine_->cut_off();
  schedule_step();
}

Result<> AllocRunner::restart(Restart which, const std::string& reason) {
  if (!ready_) return Error(Code::kUnavailable, "the alloc is still being set up");
  // Its successor may run already, and the servers, who have ended it, would not end it again.
  if (!desired_to_run()) return Error(Code::kInvalid, "restart of an alloc that should not run");

  for (const std::unique_ptr<TaskRunner>& task : tasks_) {
    if (task->snapshot().state() == "running") restarted_attempts_[task->name()] = task->snapshot().attempt;
  }
  notify_hooks();

  const schema::TaskGroup* group = group_of(*alloc_);
  const Duration delay(group != nullptr && !group->services().empty() ? group->shutdown_delay() : 0);
  if (delay > Duration::zero() && restarting()) scope_.spawn(restart_after(delay, which, reason));
  else restart_now(which, reason);
  return {};
}

void AllocRunner::give_up(const std::string& reason) {
  if (!ready_ || stopping()) return;

  fail_tasks(event::with_detail(event::kKilling, "kill_reason", reason));
  request_stop(TaskMachine::KillMode::kNoDelay);
}

bool AllocRunner::run_again(const std::string& reason) {
  if (!ready_ || detached_) return false;

  auto wanted = std::make_unique<schema::Allocation>(*alloc_);
  wanted->set_desired_status("run");
  wanted->set_client_status("pending");
  wanted->clear_alloc_states();
  stop_asked_.reset();
  stop_delayed_ = false;
  update(std::move(wanted));

  logger_.warn("a stopped allocation runs again", {{"why", reason}});
  emit_event("", event::with_message(event::kTaskSetup, reason));
  restart_now(Restart::kAllTasks, reason);
  return true;
}

bool AllocRunner::restarting() const {
  return std::ranges::any_of(tasks_, [this](const std::unique_ptr<TaskRunner>& task) {
    const auto found = restarted_attempts_.find(task->name());
    return found != restarted_attempts_.end() && found->second == task->snapshot().attempt &&
           task->snapshot().state() == "running";
  });
}

io::Task<void> AllocRunner::restart_after(Duration delay, Restart which, std::string reason) {
  announce_shutdown_delay(delay);
  const Result<> slept = co_await io::sleep_for(context_.loop, delay, scope_.token());
  if (slept.ok() && !detached_ && desired_to_run() && !machine_->stopping()) restart_now(which, reason);
}

void AllocRunner::restart_now(Restart which, const std::string& reason) {
  if (which == Restart::kRunningTasks) {
    for (const std::unique_ptr<TaskRunner>& task : tasks_) {
      if (task->snapshot().state() == "running") task->restart(reason);
    }
    return;
  }

  for (size_t i = 0; i < tasks_.size(); ++i) {
    if (machine_->roles()[i].hook == Hook::kPoststop) continue;
    if (tasks_[i]->snapshot().phase == TaskPhase::kDead) {
      machine_->revive(i);
      tasks_[i]->revive();
    } else {
      tasks_[i]->restart(reason);
    }
  }

  finished_event_.reset();
  if (!finished()) scope_.spawn(watch_disk());
  schedule_step();
}

// ---- Leaving ----

io::Task<void> AllocRunner::end_with_machine(io::Deadline deadline) {
  if (ready_) notify_hooks();
  const Duration delay = machine_shutdown_delay(*alloc_, deadline.at - context_.loop.now());
  if (delay > Duration::zero() && std::ranges::any_of(views(), &TaskView::running)) {
    announce_shutdown_delay(delay);
    (void)co_await io::sleep_for(context_.loop, delay, deadline.stop);
  }

  co_await await_leave_to_stop(deadline);

  for (int turn = 0; turn <= kLastKillTurn; ++turn) {
    io::Scope ends(context_.loop);
    for (size_t i = 0; i < tasks_.size(); ++i) {
      if (kill_turn(machine_->roles()[i]) == turn) ends.spawn(tasks_[i]->end_with_machine(deadline));
    }
    co_await ends.join();
  }
}

io::Task<Result<>> AllocRunner::wait_finished(io::Deadline deadline) {
  return finished_event_.wait(std::move(deadline));
}

io::Task<Result<>> AllocRunner::destroy(std::stop_token stop) {
  if (destroyed_) co_return Result<>();
  disk_.stop_inheriting();
  STEPPE_CO_TRY_VOID(co_await set_up_.wait({.stop = stop}));

  destroy_asked_ = true;
  if (!finished()) {
    machine_->destroy();
    schedule_step();
    STEPPE_CO_TRY_VOID(co_await finished_event_.wait({.stop = stop}));
  }
  if (std::exchange(destroyed_, true)) co_return Result<>();

  co_await detach();
  for (const std::unique_ptr<TaskRunner>& task : tasks_) co_await task->release();
  co_await release_hooks();
  for (const std::unique_ptr<AllocHook>& hook : hooks_) co_await hook->discard();
  if (context_.before_removal) co_await context_.before_removal(alloc_->id());

  // A disk may be too full to write even this. It is tried again while the agent lives, and what makes room comes next.
  const Result<> forgotten = co_await context_.state.write(StateWrite::forget(alloc_->id()));
  if (!forgotten.ok())
    logger_.warn("the allocation's local state could not be removed yet", {{"error", forgotten.error()}});
  co_return co_await disk_.remove();
}

void AllocRunner::begin_detach() {
  detached_ = true;
  disk_.stop_inheriting();
  for (const std::unique_ptr<TaskRunner>& task : tasks_) task->detach();
  scope_.request_stop();
}

io::Task<void> AllocRunner::detach() {
  begin_detach();
  co_await scope_.join();
}

// ---- Status ----

TaskRunner* AllocRunner::task(std::string_view name) const {
  const auto found = std::ranges::find(tasks_, name, &TaskRunner::name);
  return found == tasks_.end() ? nullptr : found->get();
}

bool AllocRunner::finished() const { return setup_error_ || (ready_ && machine_->finished(views()) && !rests()); }

bool AllocRunner::rests() const {
  return ready_ && !stop_asked_ && !destroy_asked_ && client_status(views()) == ClientStatus::kComplete &&
         desired_to_run() && stays_when_completed(*alloc_);
}

bool AllocRunner::desired_to_run() const { return client::desired_to_run(*alloc_); }

WallTime AllocRunner::finished_at() const {
  WallTime last{};
  for (const std::unique_ptr<TaskRunner>& task : tasks_) last = std::max(last, task->snapshot().finished_at);
  return last;
}

void AllocRunner::describe_failed_setup(schema::Allocation& out) const {
  out.set_client_status("failed");
  out.set_client_description("failed to set up the alloc: " + *setup_error_);

  TaskEvent why = event::with_detail(event::kSetupFailure, "setup_error", *setup_error_);
  why.time = context_.loop.wall();
  for (const TaskRole& task : task_roles(*alloc_)) {
    schema::TaskState& state = (*out.mutable_task_states())[task.name];
    state.set_state("dead");
    state.set_failed(true);
    why.to_schema(*state.add_events());
  }
}

std::string AllocRunner::description(ClientStatus status) const {
  if (held_) return "Waiting for the servers after a reboot";
  if (disk_.waiting()) return "Waiting for the previous allocation to stop and hand over its ephemeral disk";
  if (disk_.copying()) return "Copying the ephemeral disk of the allocation before";
  if (machine_ && machine_->was_cut_off()) return "no server was heard for longer than stop_on_client_after";
  if (machine_ && machine_->timed_out()) return "allocation exceeded max_run_duration";
  if (status == ClientStatus::kRunning && has_paused_task()) return "A task is paused";
  if (const std::string group = awaited(); !group.empty()) return "Waiting for " + group;
  return std::string(client_status_description(status));
}

std::unique_ptr<schema::Allocation> AllocRunner::status() const {
  auto out = std::make_unique<schema::Allocation>();
  out->set_id(alloc_->id());
  out->set_namespace_(alloc_->namespace_());
  out->set_job_id(alloc_->job_id());
  out->set_node_id(context_.node->id());
  out->set_modify_time(context_.loop.wall().unix_ns);

  schema::AllocNetworkStatus& network = *out->mutable_network_status();
  const schema::TaskGroup* group = group_of(*alloc_);
  if (group != nullptr && !group->networks().empty() && group->networks(0).has_dns())
    *network.mutable_dns() = group->networks(0).dns();
  if (const std::optional<AllocReport::Network> own = hook_report().network) {
    network.set_interface_name(own->interface);
    network.set_address(own->address);
    network.set_address_ipv6(own->address_ipv6);
  }

  if (setup_error_) {
    describe_failed_setup(*out);
    return out;
  }

  const ClientStatus status = tasks_.empty() ? ClientStatus::kPending : client_status(views());
  out->set_client_status(std::string(client_status_name(rests() ? ClientStatus::kRunning : status)));
  out->set_client_description(description(status));
  // This asks the servers to keep it if they have given it up as lost.
  if (!stopping() && !finished()) out->set_desired_status("run");
  for (const std::unique_ptr<TaskRunner>& task : tasks_)
    task->snapshot().to_schema((*out->mutable_task_states())[task->name()]);

  // Empty, it tells the servers that a verdict will come: they take running for healthy otherwise.
  if (health_ && alloc_->deployment_id().empty()) out->mutable_deployment_status();
  if (healthy_) {
    out->mutable_deployment_status()->set_healthy(*healthy_);
    out->mutable_deployment_status()->set_timestamp(healthy_at_.unix_ns);
    out->mutable_deployment_status()->set_canary(alloc_->deployment_status().canary());
  }
  return out;
}

}  // namespace steppe::client
