#include "agent/client/task/task_runner.h"

#include <algorithm>
#include <csignal>
#include <format>

#include "agent/client/context/leftovers.h"
#include "agent/client/hooks/retry.h"
#include "agent/client/task/driver_config.h"
#include "agent/client/task/task_policy.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/job.pb.h"

namespace steppe::client {
namespace {

constexpr io::Backoff::Steps kRecoverBackoff{std::chrono::milliseconds(100), std::chrono::seconds(10)};
constexpr int kClearTries = 20;
constexpr Duration kSlowStart = std::chrono::seconds(10);
constexpr Duration kRecordBeforeStop = std::chrono::seconds(5);

drivers::Driver* driver_named(const DriverTable& drivers, const std::string& name) {
  const auto found = drivers.find(name);
  return found == drivers.end() ? nullptr : found->second;
}

// Whether the driver has the attempt, or is about to.
bool may_run(TaskPhase phase) {
  return phase == TaskPhase::kStarting || phase == TaskPhase::kRunning || phase == TaskPhase::kStopDelay ||
         phase == TaskPhase::kStopping;
}

Error not_running(const std::string& task) {
  return {Code::kUnavailable, std::format("task \"{}\" is not running", task)};
}

}  // namespace

TaskRunner::TaskRunner(ClientContext& context, const TaskHookFactory& make_hooks, Parent parent,
                       std::shared_ptr<const schema::Allocation> alloc, const schema::Task& task)
    : context_(context),
      parent_(std::move(parent)),
      alloc_(std::move(alloc)),
      task_(alloc_, &task),
      name_(task.name()),
      logger_(context.logger.with({{"alloc_id", alloc_->id()}, {"task", name_}})),
      machine_(task_policy(*alloc_, task, *context.node, context.max_kill_timeout), context.rng),
      process_(context.loop, driver_named(context.drivers, task.driver())),
      files_(context.loop, parent_.directory),
      hooks_(context.loop, logger_, [this] { return facts(); }),
      changed_(context.loop) {
  if (const drivers::Driver* driver = driver_named(context.drivers, task.driver())) {
    driver_ = driver->capabilities();
    has_driver_ = true;
  }
  hooks_.set_hooks(make_hooks({context.loop, context.rng, logger_, *this, files_, parent_.scope}, facts()));
  machine_.set_event_filter([this](TaskEvent& event) { secrets().remove_from(event); });
}

TaskInput TaskRunner::facts() const {
  return {.alloc = alloc_,
          .task = task_,
          .node = context_.node,
          .directory = parent_.directory,
          .host_env = context_.host_env,
          .region = context_.region,
          .driver = driver_,
          .restarts = snapshot().restarts,
          .started_at = snapshot().started_at,
          .prepared_once = prepared_once_,
          .secrets_lost = secrets_lost_,
          .hook_env = {.variables = parent_.owner.group_env()}};
}

StateWrite TaskRunner::record() const {
  return StateWrite::task(alloc_->id(),
                          {name_, snapshot(), process_.handle(), prepared_once_, begun_, boot_id_, unsynced_});
}

// ---- The machine's inputs ----

void TaskRunner::open_gate() { apply(machine_.open_gate(now())); }
void TaskRunner::restart(std::string reason) { apply(machine_.restart(std::move(reason), now())); }
void TaskRunner::restart_unhealthy(std::string reason) { apply(machine_.restart_unhealthy(std::move(reason), now())); }
void TaskRunner::revive() { apply(machine_.revive(now())); }

void TaskRunner::emit_event(TaskEvent event) {
  if (auto download = schema::TaskDownload::read_from(event.details))
    note_download(std::move(event), *std::move(download));
  else apply(machine_.record(std::move(event), now()));
}

// Progress is not worth a write to the node's disk. The next other change stores and reports the newest.
void TaskRunner::note_download(TaskEvent event, schema::TaskDownload download) {
  const DownloadMeter::Step step = downloads_.note(download, context_.loop.now());
  if (step == DownloadMeter::Step::kStandstill) return;

  download.is_repeated = step == DownloadMeter::Step::kRepeat;
  download.write_to(event.details);
  (void)machine_.record(std::move(event), now());
  if (download_reports_.is_due(parent_.owner.download_pace(), context_.loop.now())) parent_.owner.task_changed();
}

void TaskRunner::set_pause(TaskPause pause, std::string reason) {
  if (snapshot().is_paused()) begun_ = {};  // max_run_duration counts from the next start
  apply(machine_.set_pause(pause, std::move(reason), now()));
}

io::Task<Result<>> TaskRunner::save(io::Deadline deadline) {
  return context_.state.write({record()}, std::move(deadline));
}

void TaskRunner::kill(TaskEvent why, TaskMachine::KillMode mode, TaskMachine::KillMeaning meaning) {
  apply(machine_.kill(std::move(why), mode, meaning, now()));
}

void TaskRunner::fail(TaskEvent why, TaskMachine::KillMode mode) {
  kill(std::move(why), mode, TaskMachine::KillMeaning::kFail);
}

void TaskRunner::update(std::shared_ptr<const schema::Allocation> alloc, const schema::Task& task) {
  alloc_ = std::move(alloc);
  task_ = {alloc_, &task};
  machine_.set_policy(task_policy(*alloc_, task, *context_.node, context_.max_kill_timeout));
}

void TaskRunner::restart_listed(std::string reason) {
  stays_listed_ = snapshot().phase == TaskPhase::kRunning;
  restart(std::move(reason));
}

// ---- The machine's effects ----

void TaskRunner::apply(const TaskEffects& effects) {
  const TaskPhase phase = snapshot().phase;
  const bool restarting =
      phase == TaskPhase::kStopping || phase == TaskPhase::kPreparing || phase == TaskPhase::kStarting;
  if (!restarting || snapshot().asked.kill || snapshot().is_paused()) stays_listed_ = false;

  for (const TaskEffect& effect : effects) carry_out(effect);
}

void TaskRunner::carry_out(const TaskEffect& effect) {
  using Kind = TaskEffect::Kind;
  io::Scope& scope = parent_.scope;
  switch (effect.kind) {
    case Kind::kPrepare:
      if (context_.machine_ends || detached_) break;
      prepare_stop_ = std::stop_source();
      scope.spawn(prepare());
      break;
    case Kind::kCancelPrepare: prepare_stop_.request_stop(); break;
    case Kind::kStart: scope.spawn(start()); break;
    case Kind::kStop: scope.spawn(stop(effect.signal, effect.delay)); break;
    case Kind::kKill: scope.spawn(kill_now()); break;
    case Kind::kRelease: scope.spawn(clear_away(process_.take())); break;
    case Kind::kTimer: scope.spawn(run_timer(++timer_serial_, effect.delay)); break;
    case Kind::kCancelTimer: ++timer_serial_; break;
    case Kind::kFinished:
      prepared_ = {};
      hooks_.release();
      [[fallthrough]];
    case Kind::kChanged:
      context_.state.post(record());
      changed_.pulse();
      parent_.owner.task_changed();
      break;
  }
}

io::Task<void> TaskRunner::run_timer(uint64_t serial, Duration delay) {
  const Result<> slept = co_await io::sleep_for(context_.loop, delay, parent_.scope.token());
  if (slept.ok() && serial == timer_serial_ && !detached_) apply(machine_.timer(now()));
}

io::Task<void> TaskRunner::prepare() {
  if (!prepared_once_ && snapshot().attempt == 0 && snapshot().restarts == 0)
    emit_event(setup_message("Building Task Directory"));

  downloads_.begin_attempt();
  std::expected<HookOutput, HookChain::Failure> output;
  const Result<> shared = co_await parent_.owner.prepare_for_task();
  if (shared.ok()) output = co_await hooks_.prepare(prepare_stop_.get_token());
  else output = std::unexpected(HookChain::Failure{setup_failure(shared.error()), shared.error()});
  if (detached_ || context_.machine_ends) co_return;

  if (!output) {
    HookChain::Failure& failure = output.error();
    apply(machine_.prepare_failed(std::move(failure.event), worth_retrying(failure.error), now()));
    co_return;
  }

  // A power cut may take the store's last transaction, so start_process() makes another. It also reports a failure.
  if (!std::exchange(prepared_once_, true) && hooks_.keeps_files_over_reboot()) {
    context_.state.post(record());
    (void)co_await context_.state.flush({.stop = prepare_stop_.get_token()});
    if (detached_ || context_.machine_ends) co_return;
  }

  if (!snapshot().is_paused()) prepared_ = *std::move(output);
  secrets_lost_ = false;
  apply(machine_.prepared(now()));
}

io::Task<Result<>> TaskRunner::start_process() {
  // The attempt is on record before it may exist: the next agent asks the driver for it by its id.
  if (begun_.ns == 0) begun_ = context_.loop.now();
  std::vector<StateWrite> writes;
  writes.push_back(record());
  const Result<> written = co_await context_.state.write(std::move(writes), {.stop = parent_.scope.token()});

  HookOutput prepared = std::exchange(prepared_, {});
  if (!written.ok()) co_return Error(Code::kIo, written.error().message());
  if (detached_) co_return Error(Code::kCancelled, "the agent leaves");
  if (!has_driver_) co_return Error(Code::kInvalid, "the driver is not on this node");

  std::string id = attempt_name(alloc_->id(), name_, snapshot().attempt);
  STEPPE_CO_TRY(drivers::TaskConfig config, driver_config(hooks_.input(), std::move(id), std::move(prepared)));

  io::Scope reporting(context_.loop);
  reporting.spawn(report_slow_start(reporting.token()));
  const Result<> started = co_await process_.start(std::move(config));
  reporting.request_stop();
  co_await reporting.join();
  co_return started;
}

// A start that hangs must not keep a task from being stopped.
io::Task<void> TaskRunner::report_slow_start(std::stop_token started) {
  const Result<> slept = co_await io::sleep_for(context_.loop, kSlowStart, started);
  if (!slept.ok() || started.stop_requested() || detached_) co_return;
  emit_event(driver_message("The task is still being started: a share or disk that it uses may not answer"));

  while (!snapshot().asked.kill) {
    const Result<> changed = co_await changed_.wait({.stop = started});
    if (!changed.ok()) co_return;
  }
  process_.give_up_start();
}

io::Task<void> TaskRunner::start() {
  const Result<> started = co_await start_process();
  if (started.ok()) context_.started.pulse();
  if (detached_) {
    if (started.ok()) context_.state.post(record());
    process_.take();
    co_return;
  }
  if (!started.ok()) co_return apply(machine_.start_failed(started.error(), worth_retrying(started.error()), now()));

  for (const std::string& warning : process_.warnings()) {
    const auto kind =
        warning == process_.host_notice() ? TaskCause::Kind::kHostNotice : TaskCause::Kind::kDriverWarning;
    (void)machine_.record(event::with_cause(driver_message(warning), {kind}), now());
  }
  awaits_first_start_ = false;
  apply(machine_.started(now()));
  watch();
}

void TaskRunner::watch() {
  watch_stop_ = std::stop_source();
  hooks_.watch(parent_.scope, watch_stop_.get_token());
  parent_.scope.spawn(watch_exit());
}

io::Task<void> TaskRunner::watch_exit() {
  const Result<TaskExit> exit = co_await process_.wait(parent_.scope.token());
  if (detached_ || !exit.ok()) co_return;

  watch_stop_.request_stop();
  if (exit->success() && task_->lifecycle().hook() == "prestart" && !task_->lifecycle().sidecar()) note_unsynced();
  apply(machine_.exited(*exit, now()));
}

io::Task<void> TaskRunner::stop(int signal, Duration grace) {
  // Why the task ends is in the store before it can end, unless the disk is full or hangs.
  const uint64_t attempt = snapshot().attempt;
  (void)co_await context_.state.flush(io::Deadline::in(context_.loop, kRecordBeforeStop, parent_.scope.token()));
  if (detached_ || !process_.exists() || attempt != snapshot().attempt) co_return;

  if (task_->kill_signal().empty() && facts().is_container()) signal = drivers::kImageStopSignal;
  const Result<> done = co_await process_.stop(signal, grace);
  if (done.ok() || detached_ || attempt != snapshot().attempt) co_return;

  // An executor that does not answer may have heard it; the timer kills if not.
  const bool heard = done.error().code() == Code::kTimeout;
  logger_.warn(heard ? "stop is not confirmed" : "stop failed; killing", {{"error", done.error()}});
  if (!heard) co_await kill_now();
}

io::Task<void> TaskRunner::kill_now() {
  if (!process_.exists()) co_return;

  const Result<> done = co_await process_.kill();
  if (!done.ok()) logger_.warn("kill failed", {{"error", done.error()}});
}

io::Task<void> TaskRunner::clear_away(std::shared_ptr<drivers::Task> ended) {
  if (!ended) co_return;

  // The exit is in the store before the driver forgets it. While there is no room for it, the driver keeps what it has.
  Result<> stored = co_await context_.state.flush();
  while (!stored.ok() && !detached_) stored = co_await context_.state.flush();
  if (!stored.ok()) co_return;

  const Result<> done = co_await process_.destroy(std::move(ended));
  if (!done.ok()) logger_.warn("driver could not clean up", {{"error", done.error()}});
}

io::Task<void> TaskRunner::release() { return clear_away(process_.take()); }

// ---- After an agent's restart ----

// Asks the driver what is left of an attempt until it knows: a task that cannot be reached may still run, and must not get
// a twin. Only an attempt that has ended, and cannot be cleared away, is given up.
io::Task<void> TaskRunner::find_attempt(const StoredTask& stored) {
  // The note of a prestart task's exit can outlast a power cut that takes the task's files, so it does not count.
  const bool rebooted = !stored.boot_id.empty() && stored.boot_id != context_.boot_id;
  const bool ended = !may_run(stored.snapshot.phase) || (rebooted && task_->lifecycle().hook() == "prestart");
  const std::string id = attempt_name(alloc_->id(), name_, stored.snapshot.attempt);
  co_await hooks_.rescue(stored.snapshot.attempt);

  io::Backoff backoff(context_.loop, context_.rng, kRecoverBackoff);
  while (!detached_) {
    Result<> found = co_await process_.recover(stored.handle, id);
    if (found.ok() && ended) found = co_await process_.destroy(process_.take());
    if (found.ok() || found.error().code() == Code::kNotFound) co_return;

    // kInvalid: what has this id is another driver's.
    if (found.error().code() == Code::kInvalid || (ended && backoff.failures() == kClearTries))
      co_return logger_.error("task is not recovered", {{"error", found.error()}});

    if (backoff.failures() == 0 || backoff.worth_logging())
      logger_.warn("task is not recovered yet", {{"try", backoff.failures() + 1}, {"error", found.error()}});
    (void)co_await backoff.wait(parent_.scope.token());
  }
}

io::Task<void> TaskRunner::restore(StoredTask stored, Record record) {
  if (record == Record::kGuessed && has_driver_) {
    const uint64_t last = co_await process_.last_attempt(alloc_->id(), name_);
    const bool never_begun = last == 0 && stored.snapshot.started_at.unix_ns == 0 && stored.snapshot.events.empty();
    if (never_begun) co_return;
    stored.snapshot.attempt = std::max(stored.snapshot.attempt, last);
  }

  // A power cut can take the record of an attempt and leave the driver's files of it, which would block the next start.
  if (has_driver_ && !stored.boot_id.empty() && stored.boot_id != context_.boot_id) {
    StoredTask unrecorded{.name = name_};
    unrecorded.snapshot.phase = TaskPhase::kDead;
    unrecorded.snapshot.attempt = co_await process_.last_attempt(alloc_->id(), name_);
    if (unrecorded.snapshot.attempt > stored.snapshot.attempt) co_await find_attempt(unrecorded);
  }

  prepared_once_ = stored.prepared_once;
  // A time in the future was counted before the machine's last boot; the task begins anew, too.
  if (stored.begun <= context_.loop.now()) begun_ = stored.begun;

  // The record loses its handle before the driver has cleared the attempt away.
  const bool has_run = stored.handle || stored.snapshot.started_at.unix_ns != 0;
  if (has_driver_ && (may_run(stored.snapshot.phase) || has_run)) co_await find_attempt(stored);
  if (process_.exists() && !detached_) co_await hooks_.recover();
  if (detached_) co_return;  // the record stands as it was: the next agent asks again

  restore_boot(stored, record);
  secrets_lost_ = !process_.exists();
  apply(machine_.restore(std::move(stored.snapshot), process_.exists(), now()));
  if (process_.exists()) watch();
}

// ---- Reboots ----

// The caller records the task next.
void TaskRunner::note_unsynced() {
  unsynced_ = true;
  parent_.scope.spawn(await_sync(++sync_serial_));
}

io::Task<void> TaskRunner::await_sync(uint64_t serial) {
  const Result<> synced = co_await context_.disk_sync.await_synced(parent_.scope.token());
  if (detached_ || serial != sync_serial_) co_return;
  if (!synced.ok()) co_return logger_.warn("the task's files are not synced", {{"error", synced.error()}});

  // A power cut may take the store's last transaction, so a second one follows it.
  unsynced_ = false;
  context_.state.post(record());
  const Result<> stored = co_await context_.state.flush({.stop = parent_.scope.token()});
  if (stored.ok() && !detached_) context_.state.post(record());
}

void TaskRunner::restore_boot(StoredTask& stored, Record record) {
  // Only the servers know that it has finished, so its files may be lost like its record.
  if (record == Record::kGuessed && stored.snapshot.phase == TaskPhase::kDead && !context_.boot_id.empty()) {
    boot_id_ = "unknown";
    unsynced_ = true;
    prepared_once_ = false;
    return;
  }

  const bool vanished = may_run(stored.snapshot.phase) && !process_.exists();
  // A record of an older release has no boot id. Only a vanished process tells of a reboot then.
  const bool same_boot = stored.boot_id == context_.boot_id || (stored.boot_id.empty() && !vanished);
  if (same_boot || record == Record::kGuessed || process_.exists()) {
    if (stored.unsynced) note_unsynced();
    return;
  }

  boot_id_ = stored.boot_id.empty() ? "unknown" : stored.boot_id;
  awaits_first_start_ = stored.snapshot.phase != TaskPhase::kDead;
  unsynced_ = stored.unsynced;
  if (unsynced_) prepared_once_ = false;
  if (vanished) stored.snapshot.phase = TaskPhase::kWaiting;
}

void TaskRunner::enter_boot() {
  boot_id_ = context_.boot_id;
  unsynced_ = false;
  context_.state.post(record());
}

bool TaskRunner::work_lost_by_reboot() const {
  const auto& config = task_->config();
  return !prepared_once_ || !isolated() || config.contains("privileged") || config.contains("cap_add");
}

// ---- The running task ----

io::Task<Result<>> TaskRunner::signal(int number, std::string name, std::string reason) {
  const bool ends_grace = number == SIGKILL && machine_.phase() == TaskPhase::kStopping;
  if (!process_.exists() || (machine_.phase() != TaskPhase::kRunning && !ends_grace))
    co_return Error(Code::kUnavailable, std::format("Task not running: {}", name_));

  TaskEvent signaling = event::with_detail(event::kSignaling, "task_signal", std::move(name));
  signaling.details["task_signal_reason"] = std::move(reason);
  emit_event(std::move(signaling));
  co_return co_await process_.signal(number);
}

io::Task<void> TaskRunner::signal(std::string name, std::string reason) {
  const Result<int> number = signal_number(name);
  Result<> done = number.ok() ? Result<>() : number.error();
  if (done.ok()) done = co_await signal(*number, name, std::move(reason));
  if (!done.ok()) logger_.warn("the task is not told of a change", {{"signal", name}, {"error", done.error()}});
}

io::Task<Result<drivers::TaskStats>> TaskRunner::stats() {
  if (!process_.exists()) co_return not_running(name_);
  co_return co_await process_.stats();
}

io::Task<Result<std::unique_ptr<drivers::ExecSession>>> TaskRunner::exec(drivers::ExecRequest request) {
  if (!process_.exists()) co_return not_running(name_);

  const TaskEnv env = environment();
  request.known_env = env.list();
  std::ranges::copy(env.host_list(), std::back_inserter(request.known_env));
  co_return co_await process_.exec(std::move(request));
}

io::Task<Result<>> TaskRunner::await_complete_env(std::stop_token stop) {
  return hooks_.await_complete_env(std::move(stop));
}

// ---- Leaving ----

void TaskRunner::detach() {
  detached_ = true;
  prepare_stop_.request_stop();
  watch_stop_.request_stop();
  process_.leave();
}

io::Task<void> TaskRunner::end_with_machine(io::Deadline deadline) {
  if (may_run(machine_.phase())) restart("the machine goes down; the task runs again at its next start");

  while (may_run(machine_.phase())) {
    const Result<> changed = co_await changed_.wait(deadline);
    if (!changed.ok()) co_return logger_.warn("the task did not end before its machine", {{"error", changed.error()}});
  }
}

}  // namespace steppe::client
