#include "agent/client/alloc/alloc_runner.h"

#include <algorithm>
#include <format>
#include <map>

#include "agent/client/alloc/disk_migration.h"
#include "agent/client/containers/container_host.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/job.pb.h"
#include "agent/schema/node.pb.h"
#include "init/base/text.h"

namespace steppe::client {
namespace {

constexpr Duration kPreviousPeriod = std::chrono::milliseconds(200);

TaskRole role_of(const schema::Task& task) {
  TaskRole role;
  role.name = task.name();
  role.leader = task.leader();
  if (!task.has_lifecycle()) return role;
  role.sidecar = task.lifecycle().sidecar();
  const std::string& hook = task.lifecycle().hook();
  if (hook == "prestart") role.hook = Hook::kPrestart;
  if (hook == "poststart") role.hook = Hook::kPoststart;
  if (hook == "poststop") role.hook = Hook::kPoststop;
  return role;
}

// Of an `update` or a `migrate` block.
template <class Strategy>
HealthPolicy health_policy(const Strategy& update) {
  HealthPolicy out;
  out.manual = update.health_check() == "manual";
  out.by_checks = update.health_check() == "checks";
  if (update.has_min_healthy_time()) out.min_healthy_time = Duration(update.min_healthy_time());
  if (update.has_healthy_deadline()) out.healthy_deadline = Duration(update.healthy_deadline());
  return out;
}

StoredTask guess_from_server(const std::string& name, const schema::TaskState& state) {
  StoredTask out;
  out.name = name;
  out.snapshot.phase = state.state() == "dead" ? TaskPhase::kDead : TaskPhase::kStarting;
  out.snapshot.failed = state.failed();
  out.snapshot.restarts = state.restarts();
  out.snapshot.attempt = state.restarts() + 1;
  out.snapshot.started_at = {state.started_at()};
  out.snapshot.finished_at = {state.finished_at()};
  for (const schema::TaskEvent& event : state.events()) {
    if (out.snapshot.events.size() < kMaxTaskEvents) out.snapshot.events.push_back(TaskEvent::from_schema(event));
  }
  return out;
}

bool runs_on_server(const schema::Allocation& alloc) { return alloc.desired_status() == "run" || alloc.desired_status().empty(); }

std::vector<AllocDir::TaskSpec> task_specs(const schema::Allocation& alloc) {
  std::vector<AllocDir::TaskSpec> out;
  const schema::TaskGroup* group = group_of(alloc);
  if (group == nullptr) return out;
  for (const schema::Task& task : group->tasks()) {
    out.push_back({task.name(), Bytes::mib(static_cast<uint64_t>(std::max<int64_t>(0, task.resources().secrets_mb())))});
  }
  return out;
}

// How long the alloc may run; 0: as long as it likes.
Duration run_limit(const schema::Allocation& alloc) {
  const bool batch = alloc.job().type() == "batch" || alloc.job().type() == "sysbatch";
  const schema::TaskGroup* group = group_of(alloc);
  return batch && group != nullptr ? Duration(group->max_run_duration()) : Duration(0);
}

bool seen_running(const schema::Allocation& alloc) { return !alloc.client_status().empty() && alloc.client_status() != "pending"; }

}  // namespace

std::string disk_excess(const kernel::TreeUsage& usage, uint64_t limit_mb) {
  if (usage.bytes > Bytes::mib(limit_mb)) return std::format("the alloc uses {} MiB of its {} MiB ephemeral_disk", usage.bytes.count >> 20, limit_mb);
  // What hides from being counted may be any size.
  if (usage.too_deep) return "the alloc's directories are nested too deep for its ephemeral_disk to be measured";
  if (!usage.complete) return std::format("the alloc has {} files or more, too many for its ephemeral_disk to be measured", usage.entries);
  return "";
}

AllocRunner::AllocRunner(ClientContext& context, std::unique_ptr<schema::Allocation> alloc, std::function<void()> changed)
    : context_(context),
      alloc_(std::move(alloc)),
      changed_(std::move(changed)),
      scope_(context.loop),
      logger_(context.logger.with({{"alloc_id", alloc_->id()}})),
      finished_event_(context.loop) {}

AllocRunner::~AllocRunner() = default;

void AllocRunner::start() { scope_.spawn(run(std::nullopt)); }
void AllocRunner::restore(StoredAlloc stored) {
  recovering_ = true;
  scope_.spawn(run(std::move(stored)));
}

io::Task<void> AllocRunner::run(std::optional<StoredAlloc> stored) {
  const schema::TaskGroup* group = group_of(*alloc_);
  if (group == nullptr) {
    fail_setup(Error(Code::kInvalid, std::format("the job has no group \"{}\"", alloc_->task_group())));
    co_return;
  }
  std::vector<AllocDir::TaskSpec> specs = task_specs(*alloc_);
  std::vector<TaskRole> roles;
  for (const schema::Task& task : group->tasks()) roles.push_back(role_of(task));
  machine_.emplace(std::move(roles));
  std::string id = alloc_->id();
  std::string sticky_from;
  bool begun = stored && std::ranges::any_of(stored->tasks, [](const StoredTask& task) { return task.snapshot.attempt > 0; });
  const bool migrates = group->ephemeral_disk().migrate();
  if ((group->ephemeral_disk().sticky() || migrates) && !begun && !seen_running(*alloc_)) sticky_from = alloc_->previous_allocation();
  // Before it takes a place: the one before may need one to be recovered.
  if (!sticky_from.empty()) co_await wait_for_previous();
  bool fetched = false;
  if (!sticky_from.empty() && migrates) fetched = co_await fetch_previous_disk();
  auto place = co_await context_.setting_up.take({.stop = scope_.token()});
  if (!place.ok() || detached_) co_return;  // detached
  const bool was_here = stored || seen_running(*alloc_);
  auto build = [this, id, specs = std::move(specs), sticky_from, was_here, fetched]() -> Result<AllocDir> {
    Result<AllocDir> built = AllocDir::build(context_.alloc_root, context_.alloc_root_path, id, specs);
    // Tasks without isolation do with their directories what they like. Those that still run there must not lose their owner.
    if (!built.ok() && was_here) {
      if (Result<AllocDir> found = AllocDir::open(context_.alloc_root, context_.alloc_root_path, id); found.ok()) return found;
    }
    STEPPE_TRY(AllocDir made, std::move(built));
    if (!sticky_from.empty()) STEPPE_TRY_VOID(AllocDir::take_over(context_.alloc_root, sticky_from, id, specs));
    if (fetched) STEPPE_TRY_VOID(AllocDir::remove(context_.alloc_root, sticky_from));
    return made;
  };
  Result<AllocDir> built = co_await io::run_blocking(context_.loop, std::move(build));
  if (!built.ok()) {
    fail_setup(built.error());
    co_return;
  }
  place->give_back();  // what is recovered may take long to be found
  directory_.emplace(*std::move(built));
  for (const std::string& warning : directory_->warnings()) logger_.debug(warning);
  // Directories may be in a machine's memory, or on a disk that was replaced, and the records elsewhere.
  if (stored && directory_->fresh()) {
    for (StoredTask& task : stored->tasks) task.prepared_once = false;
  }
  for (const schema::Task& task : group_of(*alloc_)->tasks()) {
    tasks_.push_back(std::make_unique<TaskRunner>(context_, *this, scope_, task));
  }
  // It has run here, say the servers or its directory, but we have no record of it: ask the drivers before anything is
  // started twice.
  bool guess = !stored && (seen_running(*alloc_) || !directory_->fresh());
  recovering_ = recovering_ || guess;
  if (stored || guess) {
    co_await recover_tasks(stored ? std::move(*stored) : StoredAlloc{});
    if (detached_) co_return;
    update_tasks();  // the job may have changed meanwhile
  }
  for (auto& task : tasks_) {
    if (task->snapshot().events.empty()) task->record(event::plain(event::kReceived));
    if (!disk_note_.empty()) task->record(event::with_message(event::kTaskSetup, disk_note_));
  }
  ready_ = true;
  start_services();
  recovering_ = false;
  if (stop_asked_) machine_->request_stop(*stop_asked_);
  if (cut_off_) machine_->cut_off();
  start_timers();
  schedule_step();
}

// A sticky disk moves once nobody writes to it any more.
io::Task<void> AllocRunner::wait_for_previous() {
  const std::string previous = alloc_->previous_allocation();
  while (!detached_ && !stop_asked_ && context_.unfinished && context_.unfinished(previous)) {
    Result<> slept = co_await io::sleep_for(context_.loop, kPreviousPeriod, scope_.token());
    if (!slept.ok()) co_return;
  }
}

// True: the disk of the alloc before lies here now. Without it the tasks begin with an empty one, and their events say why.
io::Task<bool> AllocRunner::fetch_previous_disk() {
  const std::string id = alloc_->id(), previous = alloc_->previous_allocation();
  const std::stop_token stop = fetching_.get_token();
  auto look = [this, id, previous] { return std::pair(context_.alloc_root.stat(id).ok(), context_.alloc_root.stat(previous + "/alloc").ok()); };
  // Its own directory is made afterwards: where that stands, an agent before has done this.
  const auto [done, here] = co_await io::run_blocking(context_.loop, std::move(look));
  while (!done && !context_.disk_tokens && !stop.stop_requested()) (void)co_await io::sleep_for(context_.loop, kPreviousPeriod, stop);
  if (done || stop.stop_requested()) co_return false;
  const std::string from = previous.substr(0, 8);
  if (!context_.disk_tokens->contains(id)) {
    if (!here) disk_note_ = std::format("The ephemeral disk of alloc {} is gone, or its node is: beginning with an empty one", from);
    co_return false;
  }
  DiskFetch what{.previous = previous, .token = context_.disk_tokens->at(id), .tasks = {}, .size = Bytes::mib(disk_limit_mb(*alloc_))};
  for (const AllocDir::TaskSpec& task : task_specs(*alloc_)) what.tasks.push_back(task.name);
  fetches_ = true;
  changed_();
  const Result<Bytes> copied = co_await fetch_disk(context_, std::move(what), stop);
  fetches_ = false;
  if (stop.stop_requested()) co_return copied.ok();
  disk_note_ = copied.ok() ? std::format("Copied the ephemeral disk of alloc {} from its node: {} KiB", from, copied->count >> 10)
                           : std::format("The ephemeral disk of alloc {} was not copied, beginning with an empty one: {}", from, to_utf8(copied.error().message()));
  if (copied.ok()) logger_.info(disk_note_);
  else logger_.warn(disk_note_);
  co_return copied.ok();
}

void AllocRunner::note_disk_wanted() { disk_asked_ = context_.loop.now(); }
bool AllocRunner::disk_wanted() const { return disk_asked_ && context_.loop.now() - *disk_asked_ < context_.disk_patience; }

// Each task by its record; one without a record by what the servers know of it.
io::Task<void> AllocRunner::recover_tasks(StoredAlloc stored) {
  healthy_ = stored.health;
  std::map<std::string, StoredTask> records;
  for (StoredTask& task : stored.tasks) records.emplace(task.name, std::move(task));
  for (auto& task : tasks_) {
    if (detached_) co_return;
    auto found = records.find(task->name());
    if (found != records.end()) {
      co_await task->restore(std::move(found->second), TaskRunner::Record::kStored);
      continue;
    }
    auto known = alloc_->task_states().find(task->name());
    StoredTask guess = guess_from_server(task->name(), known != alloc_->task_states().end() ? known->second : schema::TaskState());
    co_await task->restore(std::move(guess), TaskRunner::Record::kGuessed);
  }
}

void AllocRunner::start_timers() {
  const schema::TaskGroup* group = group_of(*alloc_);
  if (!finished()) scope_.spawn(watch_disk());
  if (!alloc_->deployment_id().empty() && group->has_update() && !healthy_) {
    health_.emplace(health_policy(group->update()), machine_->roles(), context_.loop.now());
  } else if (alloc_->deployment_id().empty() && group->has_migrate() && !healthy_) {
    health_.emplace(health_policy(group->migrate()), machine_->roles(), context_.loop.now());  // for drains
  }
  limit_run_time();
}

// From when its first task began on, whoever was the agent then.
void AllocRunner::limit_run_time() {
  ++run_limit_serial_;
  const Duration limit = run_limit(*alloc_);
  if (limit.count() <= 0 || finished()) return;
  const MonoTime now = context_.loop.now();
  MonoTime begun = now;
  for (const auto& task : tasks_) {
    if (task->begun().ns != 0) begun = std::min(begun, task->begun());
  }
  scope_.spawn(end_run_time(run_limit_serial_, std::max(limit - (now - begun), Duration(0))));
}

void AllocRunner::fail_setup(const Error& error) {
  logger_.error("alloc cannot be set up", {{"error", error}});
  setup_error_ = to_utf8(error.message());
  recovering_ = false;
  finished_event_.set();
  changed_();
}

std::vector<TaskView> AllocRunner::views() const {
  std::vector<TaskView> out;
  for (const auto& task : tasks_) {
    out.push_back({task->snapshot().phase, task->snapshot().failed, task->ever_started()});
  }
  return out;
}

bool AllocRunner::finished() const {
  if (setup_error_) return true;
  return ready_ && machine_->finished(views());
}

WallTime AllocRunner::finished_at() const {
  WallTime last{};
  for (const auto& task : tasks_) last = std::max(last, task->snapshot().finished_at);
  return last;
}

bool AllocRunner::desired_to_run() const { return runs_on_server(*alloc_); }

void AllocRunner::task_changed() {
  schedule_step();
  changed_();
}

void AllocRunner::schedule_step() {
  if (step_scheduled_ || !ready_ || detached_) return;
  step_scheduled_ = true;
  // From the loop: a task machine is in the middle of telling us.
  auto later = [](AllocRunner& self) -> io::Task<void> {
    self.step();
    co_return;
  };
  scope_.spawn(later(*this));
}

void AllocRunner::step() {
  step_scheduled_ = false;
  if (detached_) return;
  if (!secrets_there_ && !finished()) {
    if (!std::exchange(moving_secrets_, true)) scope_.spawn(move_secrets());
    return;  // it has us called again
  }
  step_services();  // before a gate opens: its task may need a port of the catalogue's
  for (AllocEffect& effect : machine_->step(views())) {
    TaskRunner& task = *tasks_[effect.task];
    if (effect.kind == AllocEffect::Kind::kOpenGate) {
      task.open_gate();
    } else {
      task.kill(std::move(effect.why), effect.mode, effect.meaning);
    }
  }
  step_services();
  step_health();
  if (finished()) {
    finished_event_.set();
    if (secrets_there_ && !std::exchange(moving_secrets_, true)) scope_.spawn(move_secrets());
  }
  changed_();
}

// The tasks' secrets lie in memory while a task may run, and no longer. No gate opens before they are back: what is rendered
// into them would be on the disk.
io::Task<void> AllocRunner::move_secrets() {
  while (!detached_ && secrets_there_ == finished()) {
    const std::string id = alloc_->id();
    if (std::exchange(secrets_there_, false)) {
      auto drop = [this, id] { return AllocDir::drop_secrets(context_.alloc_root, id); };
      Result<> dropped = co_await io::run_blocking(context_.loop, std::move(drop));
      if (!dropped.ok()) logger_.warn("secrets stay mounted", {{"error", dropped.error()}});
      for (auto& task : tasks_) task->secrets_dropped();
      if (context_.containers != nullptr) co_await context_.containers->release(id);
      continue;
    }
    auto build = [this, id, specs = task_specs(*alloc_)] { return AllocDir::build(context_.alloc_root, context_.alloc_root_path, id, specs); };
    Result<AllocDir> built = co_await io::run_blocking(context_.loop, std::move(build));
    secrets_there_ = true;
    if (!built.ok() && !detached_) fail_tasks(built.error());
  }
  moving_secrets_ = false;
  if (!finished()) schedule_step();
}

void AllocRunner::fail_tasks(const Error& error) {
  for (auto& task : tasks_) {
    TaskEvent why = event::with_detail(event::kSetupFailure, "setup_error", to_utf8(error.message()));
    task->kill(std::move(why), TaskMachine::KillMode::kNoDelay, TaskMachine::KillMeaning::kFail);
  }
}

void AllocRunner::step_health() {
  if (!health_ || healthy_) return;
  if (stop_asked_ && alloc_->deployment_id().empty()) return;  // no drain asks any more
  std::vector<uint64_t> restarts;
  for (const auto& task : tasks_) restarts.push_back(task->snapshot().restarts);
  const std::optional<std::string> trouble = services_ ? services_->unhealthy() : std::nullopt;
  const auto checks = trouble ? HealthMachine::Checks::kFail : HealthMachine::Checks::kPass;
  std::optional<bool> verdict = health_->step(views(), restarts, context_.loop.now(), checks);
  if (verdict) {
    for (auto& task : tasks_) {
      if (!*verdict && trouble) task->record(event::with_message(event::kAllocUnhealthy, *trouble));
    }
    healthy_ = verdict;
    healthy_at_ = context_.loop.wall();
    logger_.info(*verdict ? "alloc is healthy" : "alloc is unhealthy");
    context_.state.post(StateWrite::health(alloc_->id(), *verdict));
    changed_();
    return;
  }
  if (auto wake = health_->wake()) scope_.spawn(wake_health(++health_serial_, *wake));
}

io::Task<void> AllocRunner::wake_health(uint64_t serial, MonoTime at) {
  Result<> slept = co_await io::sleep_until(context_.loop, at, scope_.token());
  if (slept.ok() && serial == health_serial_ && !detached_) step_health();
}

io::Task<void> AllocRunner::end_run_time(uint64_t serial, Duration left) {
  Result<> slept = co_await io::sleep_for(context_.loop, left, scope_.token());
  if (!slept.ok() || serial != run_limit_serial_ || detached_ || finished()) co_return;
  logger_.info("max_run_duration is over");
  machine_->run_time_over();
  schedule_step();
}

io::Task<void> AllocRunner::watch_disk() {
  if (std::exchange(watching_disk_, true)) co_return;
  while (!finished() && !detached_) {
    Result<> slept = co_await io::sleep_for(context_.loop, context_.disk_interval, scope_.token());
    if (!slept.ok()) co_return;  // detached
    std::vector<int> pids;
    for (auto& task : tasks_) {
      Result<drivers::TaskStats> stats = co_await task->stats();
      if (stats.ok()) pids.insert(pids.end(), stats->pids.begin(), stats->pids.end());
    }
    auto work = [this, pids = std::move(pids)] { return directory_->usage(pids); };
    Result<kernel::TreeUsage> usage = co_await io::run_blocking(context_.loop, std::move(work));
    if (usage.ok() && !detached_ && !finished()) judge_disk(*usage);
  }
  watching_disk_ = false;
}

void AllocRunner::judge_disk(const kernel::TreeUsage& usage) {
  const uint64_t limit_mb = disk_limit_mb(*alloc_), limit = Bytes::mib(limit_mb).count;
  std::string excess = disk_excess(usage, limit_mb);
  const bool news = disk_excess_.empty() && !excess.empty();
  disk_over_ = excess.empty() ? 0 : usage.bytes.count > limit ? usage.bytes.count - limit : UINT64_MAX;
  disk_excess_ = std::move(excess);
  if (!news) return;
  logger_.warn("alloc is over its ephemeral_disk", {{"why", disk_excess_}, {"used_bytes", usage.bytes.count}, {"limit_mb", limit_mb}});
  if (context_.hold_to_disk) {
    end_for_disk("this node ends what does");
    return;
  }
  TaskEvent told = event::with_detail(event::kDiskExceeded, "disk_limit", std::to_string(limit_mb));
  told.message = disk_excess_ + ": it goes on as long as the node's disk has room";
  for (auto& task : tasks_) task->record(told);
}

void AllocRunner::end_for_disk(std::string_view shortage) {
  if (std::exchange(ended_for_disk_, true)) return;
  logger_.warn("alloc is ended for its use of the disk", {{"why", disk_excess_}, {"because", shortage}});
  TaskEvent why = event::with_detail(event::kDiskExceeded, "disk_limit", std::to_string(disk_limit_mb(*alloc_)));
  why.message = std::format("{}, and {}", disk_excess_, shortage);
  for (auto& task : tasks_) task->kill(why, TaskMachine::KillMode::kNoDelay, TaskMachine::KillMeaning::kFail);
}

void AllocRunner::update(std::unique_ptr<schema::Allocation> alloc) {
  bool was_running = runs_on_server(*alloc_);
  bool new_deployment = alloc->deployment_id() != alloc_->deployment_id();
  const Duration run_limit_before = run_limit(*alloc_);
  // The server sends the job only where it differs from what we hold.
  if (!alloc->has_job() && alloc_->has_job()) *alloc->mutable_job() = alloc_->job();
  alloc_ = std::move(alloc);
  context_.state.post(StateWrite::alloc(*alloc_));
  bool hurry = alloc_->desired_transition().no_shutdown_delay();
  if (!runs_on_server(*alloc_)) {
    if (was_running || hurry) request_stop(hurry ? TaskMachine::KillMode::kNoDelay : TaskMachine::KillMode::kOrderly);
    return;
  }
  const schema::TaskGroup* group = group_of(*alloc_);
  if (group == nullptr || !ready_) return;  // what is being set up is updated once it stands
  update_tasks();
  if (services_) services_->job_changed();
  step_services();
  if (run_limit(*alloc_) != run_limit_before) limit_run_time();
  if (new_deployment && group->has_update() && !alloc_->deployment_id().empty()) {
    healthy_.reset();
    health_.emplace(health_policy(group->update()), machine_->roles(), context_.loop.now());
    step_health();
  }
}

void AllocRunner::update_tasks() {
  const schema::TaskGroup* group = group_of(*alloc_);
  if (group == nullptr) return;
  for (const schema::Task& task : group->tasks()) {
    if (TaskRunner* runner = this->task(task.name())) runner->update(task);
  }
}

void AllocRunner::request_stop(TaskMachine::KillMode mode) {
  stop_asked_ = mode;
  fetching_.request_stop();
  if (!ready_) return;
  step_services();
  const schema::TaskGroup* group = group_of(*alloc_);
  const Duration delay(group != nullptr ? group->shutdown_delay() : 0);
  const std::vector<TaskView> now = views();
  if (mode == TaskMachine::KillMode::kOrderly && delay > Duration::zero() && !machine_->stopping() && std::ranges::any_of(now, &TaskView::running)) {
    if (!std::exchange(stop_delayed_, true)) scope_.spawn(stop_after(delay));
    return;
  }
  machine_->request_stop(mode);
  schedule_step();
}

// The group's shutdown_delay: its tasks go on serving, and their own delays come after it.
io::Task<void> AllocRunner::stop_after(Duration delay) {
  for (auto& task : tasks_) {
    if (task->snapshot().state() == "running") task->record(event::shutdown_delay(delay));
  }
  Result<> slept = co_await io::sleep_for(context_.loop, delay, scope_.token());
  if (!slept.ok() || detached_) co_return;
  machine_->request_stop(TaskMachine::KillMode::kOrderly);
  schedule_step();
}

void AllocRunner::end_cut_off() {
  if (finished() || (ready_ ? machine_->stopping() : std::exchange(cut_off_, true))) return;
  logger_.warn("alloc is ended: no server was heard for longer than its stop_on_client_after");
  if (!ready_) return;
  machine_->cut_off();
  schedule_step();
}

io::Task<void> AllocRunner::end_with_machine(io::Deadline deadline) {
  for (int turn = 0; turn <= kLastKillTurn; ++turn) {
    io::Scope ends(context_.loop);
    for (size_t i = 0; i < tasks_.size(); ++i) {
      if (kill_turn(machine_->roles()[i]) == turn) ends.spawn(tasks_[i]->end_with_machine(deadline));
    }
    co_await ends.join();
  }
}

io::Task<Result<>> AllocRunner::wait_finished(io::Deadline deadline) { return finished_event_.wait(std::move(deadline)); }

io::Task<Result<>> AllocRunner::destroy(std::stop_token stop) {
  if (destroyed_) co_return Result<>();
  fetching_.request_stop();
  while (!ready_ && !setup_error_) STEPPE_CO_TRY_VOID(co_await io::sleep_for(context_.loop, std::chrono::milliseconds(5), stop));
  if (ready_ && !finished()) {
    machine_->destroy();
    schedule_step();
    STEPPE_CO_TRY_VOID(co_await finished_event_.wait({.stop = stop}));
  }
  if (std::exchange(destroyed_, true)) co_return Result<>();
  co_await detach();
  for (auto& task : tasks_) co_await task->release();
  std::string id = alloc_->id();
  if (context_.containers != nullptr) co_await context_.containers->release(id);
  // A disk may be too full to write even this: it is tried again while the agent lives, and what makes room comes next.
  Result<> forgotten = co_await context_.state.write(StateWrite::forget(id));
  if (!forgotten.ok()) logger_.warn("alloc is not forgotten yet", {{"error", forgotten.error()}});
  auto work = [this, id] { return AllocDir::remove(context_.alloc_root, id); };
  co_return co_await io::run_blocking(context_.loop, std::move(work));
}

io::Task<void> AllocRunner::detach() {
  detached_ = true;
  fetching_.request_stop();
  for (auto& task : tasks_) task->detach();
  scope_.request_stop();
  co_await scope_.join();
}

TaskRunner* AllocRunner::task(std::string_view name) {
  for (auto& task : tasks_) {
    if (task->name() == name) return task.get();
  }
  return nullptr;
}

Result<> AllocRunner::restart_all(std::string reason) {
  if (!ready_) return Error(Code::kUnavailable, "the alloc is still being set up");
  // Its successor may run already, and the servers, who have ended it, would not end it again.
  if (!desired_to_run()) return Error(Code::kInvalid, "restart of an alloc that should not run");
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
  return {};
}

std::unique_ptr<schema::Allocation> AllocRunner::status() const {
  auto out = std::make_unique<schema::Allocation>();
  out->set_id(alloc_->id());
  out->set_namespace_(alloc_->namespace_());
  out->set_job_id(alloc_->job_id());
  out->set_node_id(context_.node->id());
  out->set_modify_time(context_.loop.wall().unix_ns);
  schema::AllocNetworkStatus& network = *out->mutable_network_status();
  if (const schema::TaskGroup* group = group_of(*alloc_); group != nullptr && !group->networks().empty() && group->networks(0).has_dns()) {
    *network.mutable_dns() = group->networks(0).dns();
  }
  if (context_.containers != nullptr) context_.containers->describe(*alloc_, network);
  if (setup_error_) {
    out->set_client_status("failed");
    out->set_client_description("failed to set up the alloc: " + *setup_error_);
    if (const schema::TaskGroup* group = group_of(*alloc_)) {
      for (const schema::Task& task : group->tasks()) {
        schema::TaskState& state = (*out->mutable_task_states())[task.name()];
        state.set_state("dead");
        state.set_failed(true);
        TaskEvent why = event::with_detail(event::kSetupFailure, "setup_error", *setup_error_);
        why.time = context_.loop.wall();
        why.to_schema(*state.add_events());
      }
    }
    return out;
  }
  ClientStatus status = tasks_.empty() ? ClientStatus::kPending : client_status(views());
  out->set_client_status(std::string(client_status_name(status)));
  out->set_client_description(std::string(client_status_description(status)));
  if (machine_ && machine_->timed_out()) out->set_client_description("allocation exceeded max_run_duration");
  if (machine_ && machine_->was_cut_off()) out->set_client_description("no server was heard for longer than stop_on_client_after");
  if (fetches_) out->set_client_description("Copying the ephemeral disk of the allocation before");
  // Empty, it tells the servers that a verdict will come: they take running for healthy otherwise.
  if (health_ && alloc_->deployment_id().empty()) out->mutable_deployment_status();
  for (const auto& task : tasks_) task->snapshot().to_schema((*out->mutable_task_states())[task->name()]);
  if (healthy_) {
    out->mutable_deployment_status()->set_healthy(*healthy_);
    out->mutable_deployment_status()->set_timestamp(healthy_at_.unix_ns);
    out->mutable_deployment_status()->set_canary(alloc_->deployment_status().canary());
  }
  return out;
}

}  // namespace steppe::client
