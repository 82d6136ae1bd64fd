#include "agent/client/updates/preparation.h"

#include <algorithm>
#include <format>

#include "agent/client/alloc/alloc_job.h"
#include "agent/client/hooks/update_lock.h"
#include "agent/client/link/server_link.h"
#include "agent/client/task_hooks/artifact_hook.h"
#include "agent/client/updates/download_tries.h"
#include "agent/model/edge.h"
#include "agent/model/update_kind.h"
#include "agent/model/updates/protocol.h"
#include "agent/model/updates/verdict_policy.h"
#include "agent/schema/node.pb.h"
#include "init/base/text.h"
#include "init/io/backoff.h"

namespace steppe::client {
namespace {

using Report = schema::UpdateReport;
using UpdateState = UpdateMachine::State;

constexpr io::Backoff::Steps kDownloadRetry{std::chrono::seconds(2), std::chrono::seconds(30)};
// A job without deployments still wants its version after the download has failed for good.
constexpr io::Backoff::Steps kFailedDownloadRetry{std::chrono::seconds(30), std::chrono::minutes(30)};
constexpr Duration kNextJobLimit = std::chrono::seconds(30), kNextJobPause = std::chrono::seconds(3);
constexpr Duration kLockLook = std::chrono::milliseconds(200), kEndLook = std::chrono::seconds(10);
// The node keeps the lock this long for the servers' order to stop. Then the task may have it again.
constexpr Duration kLockHold = std::chrono::seconds(10);
constexpr size_t kLongestUpdateReport = 1000;

Error update_is_off() { return {Code::kCancelled, "the update is off"}; }

std::string download_failure_text(uint64_t version, const Error& error) {
  return std::format("Version {} was not downloaded{}: {}", version,
                     is_disk_full(error) ? ", as the disk has no room for both versions" : "", error.message());
}

}  // namespace

void Preparation::end() {
  ended_ = true;
  interrupt_.request_stop();
}

void Preparation::follow_servers(Successors successors) {
  const schema::Allocation& own = runner_.alloc();
  UpdateWish wish{.stop = deferred_stop_ != nullptr};
  if (!wish.stop) {
    wish.version = model::ordered_version(own, own.job().version());
    wish.turn = wish.version ? own.update_order().turn() : 0;
  }
  for (const auto& successor : successors) {
    wish.version = std::max(wish.version.value_or(0), successor->job().version());
    if (successor->task_group() != own.task_group()) ++wish.other_groups;
  }

  successors_ = std::move(successors);
  if (machine_.want(wish)) interrupt_.request_stop();
}

io::Task<void> Preparation::run() {
  while (!ended_) {
    interrupt_ = {};
    if (!machine_.keeps_lock()) lock_ = {};
    (void)co_await work(interrupt_.get_token());
  }
  lock_ = {};
}

io::Task<Result<>> Preparation::work(std::stop_token stop) {
  if (runner_.recovering()) co_return co_await pause(kLockLook, stop);

  switch (machine_.state()) {
    case UpdateState::kIdle: clear_report(); break;
    case UpdateState::kDownloading: {
      const Result<> done = co_await download(stop);
      if (stop.stop_requested()) co_return update_is_off();
      if (done.ok()) machine_.downloaded();
      else machine_.download_failed();
      co_return Result<>();
    }
    case UpdateState::kAwaitingLock: co_return co_await await_lock(stop);
    case UpdateState::kReady: co_return co_await hold_lock(stop);
    case UpdateState::kStopping: co_return co_await stop_runner(stop);
    case UpdateState::kFailed:
    case UpdateState::kDownloaded: break;
  }
  co_return co_await rest(stop);
}

io::Task<Result<>> Preparation::pause(Duration time, std::stop_token stop) const {
  (void)co_await io::sleep_for(parts_.context.loop, time, stop);
  if (stop.stop_requested()) co_return update_is_off();
  co_return Result<>();
}

// Successors whose download has failed are let in once the old tasks have ended, so that they fail in plain view.
io::Task<Result<>> Preparation::rest(std::stop_token stop) {
  while (deferred_stop_ != nullptr && !has_nothing_to_keep()) STEPPE_CO_TRY_VOID(co_await pause(kEndLook, stop));
  if (deferred_stop_ != nullptr) {
    machine_.want({.stop = true});
    co_return Result<>();
  }

  io::Event never(parts_.context.loop);
  co_return co_await never.wait({.stop = std::move(stop)});
}

uint64_t Preparation::version() const { return machine_.wish().version.value_or(runner_.alloc().job().version()); }

void Preparation::tell(Stage stage, std::string message) {
  for (const auto& task : runner_.tasks()) message = task->secrets().removed_from(message);

  Report next;
  next.set_version(version());
  next.set_turn(machine_.wish().turn);
  next.set_stage(stage);
  next.set_message(to_utf8(message.substr(0, kLongestUpdateReport)));
  if (last_failure_) next.set_trouble(is_disk_full(*last_failure_) ? Report::NO_ROOM : Report::SOURCE);
  next.set_time(report_ ? report_->time() : 0);
  if (report_ && next.SerializeAsString() == report_->SerializeAsString()) return;

  next.set_time(parts_.context.loop.wall().unix_ns);
  report_ = std::move(next);
  owner_.report_changed();
}

void Preparation::tell_trouble(Stage stage, std::string message) {
  // The report's text has no secrets.
  tell(stage, std::move(message));
  parts_.context.logger.warn("an update is held up",
                             {{"alloc_id", runner_.alloc().id()}, {"why", report_.value_or(Report()).message()}});
}

void Preparation::clear_report() {
  if (std::exchange(report_, std::nullopt)) owner_.report_changed();
}

io::Task<Result<schema::Job>> Preparation::next_job(std::stop_token stop) {
  if (!successors_.empty()) co_return successors_.back()->job();

  const ClientContext& context = parts_.context;
  for (int failures = 0;; ++failures) {
    const io::Deadline deadline = io::Deadline::in(context.loop, kNextJobLimit, stop);
    const Result<std::string> encoded = co_await context.servers->next_job(
        context.node->id(), context.node->secret_id(), runner_.alloc().id(), deadline);
    if (stop.stop_requested()) co_return update_is_off();

    if (encoded.ok()) {
      schema::Job job;
      if (encoded->empty() || !job.ParseFromString(*encoded) || job.version() != version()) co_return update_is_off();
      co_return job;
    }

    if (failures == 0 && !last_failure_) {
      tell_trouble(Report::DOWNLOADING,
                   std::format("Version {}: waiting for the servers: {}", version(), encoded.error().message()));
    }
    STEPPE_CO_TRY_VOID(co_await pause(kNextJobPause, stop));
  }
}

io::Task<Result<>> Preparation::download_once(const schema::Job& next, std::stop_token stop) {
  const auto report = [&](const std::string& text) {
    if (stop.stop_requested() || (last_failure_ && report_ && report_->stage() == Report::FAILED)) return;
    const std::string earlier = last_failure_ ? ". The last try failed: " + last_failure_->message() : "";
    tell(Report::DOWNLOADING, std::format("Version {}: {}{}", version(), text, earlier));
  };
  if (!last_failure_) report("downloading, while this version keeps running");

  ReportPacer pacer;
  const DownloadPace pace = download_pace(runner_.alloc(), *parts_.context.node);
  const auto progress = [&](const std::string& text) {
    last_progress_ = parts_.context.loop.now();
    if (pacer.is_due(pace, last_progress_)) report(text);
  };

  // The key is that of the new allocation's instance.
  std::vector<std::pair<std::string, std::vector<TaskInput>>> downloads;
  const schema::Allocation& own = runner_.alloc();
  if (successors_.empty()) downloads.emplace_back(instance_key(own), future_tasks(parts_.context, runner_, next));
  for (const auto& successor : successors_) {
    downloads.emplace_back(instance_key(*successor), successor->task_group() == own.task_group()
                                                         ? future_tasks(parts_.context, runner_, successor->job())
                                                         : tasks_before_start(parts_.context, successor));
  }

  for (auto& [key, tasks] : downloads) {
    for (TaskInput& task : tasks) {
      const Result<> done = co_await download_early(parts_, std::move(task), key, progress, stop);
      if (stop.stop_requested()) co_return update_is_off();
      STEPPE_CO_TRY_VOID(done);
    }
  }
  co_return Result<>();
}

// If the servers do not answer right after a failure, the node's own link is to blame, and the count starts again.
io::Task<Result<>> Preparation::download(std::stop_token stop) {
  io::Loop& loop = parts_.context.loop;
  last_failure_.reset();
  STEPPE_CO_TRY(schema::Job next, co_await next_job(stop));
  const schema::Allocation& future = successors_.empty() ? runner_.alloc() : *successors_.back();
  const schema::TaskGroup* group = model::find_group(next, future.task_group());
  if (group == nullptr) co_return Result<>();

  DownloadTries tries(group->update());
  io::Backoff soon(loop, parts_.context.rng, kDownloadRetry), seldom(loop, parts_.context.rng, kFailedDownloadRetry);
  while (!has_nothing_to_keep()) {
    const MonoTime began = loop.now();
    const Result<> done = co_await download_once(next, stop);
    if (done.ok() || stop.stop_requested()) co_return done;
    if (last_progress_ > began) tries.leave_out(last_progress_ - began);

    const MonoTime failed_at = loop.now();
    last_failure_ = done.error();
    STEPPE_CO_TRY(next, co_await next_job(stop));
    if (loop.now() - failed_at >= kNextJobPause || (!successors_.empty() && parts_.context.without_servers())) {
      tries.reset();
      soon.reset();
    }

    const std::optional<Duration> left = tries.count_failure(done.error(), loop.now());
    if (left) {
      tell_trouble(Report::DOWNLOADING,
                   std::format("Version {} is not downloaded yet, and the node keeps trying for up to {}: {}",
                               version(), format_duration(tries.patience()), done.error().message()));
    } else {
      tell_trouble(Report::FAILED, download_failure_text(version(), done.error()));
    }
    // The report stays until there is another order.
    if (tries.is_futile()) co_return done;

    STEPPE_CO_TRY_VOID(co_await pause(left ? std::min(*left, soon.next()) : seldom.next(), stop));
    // The deployment may have failed meanwhile.
    STEPPE_CO_TRY(next, co_await next_job(stop));
  }
  co_return Result<>();
}

io::Task<Result<>> Preparation::await_lock(std::stop_token stop) {
  last_failure_.reset();
  const ClientContext& context = parts_.context;
  while (!lock_ && runner_.has_directory() && model::honours_update_lock(*context.node, runner_.alloc().job())) {
    // Only the servers order the stop, so the task keeps its lock while they are out of reach.
    if (deferred_stop_ == nullptr && context.without_servers()) {
      STEPPE_CO_TRY_VOID(co_await pause(kNextJobPause, stop));
      continue;
    }

    Result<kernel::Fd> lock = take_update_lock(runner_.directory().root());
    if (lock.ok()) {
      lock_ = *std::move(lock);
      break;
    }

    // A task may rewrite its reason often, and each report costs traffic.
    const bool is_told = report_ && report_->stage() == Report::LOCKED && report_->version() == version() &&
                         report_->turn() == machine_.wish().turn;
    if (!is_told) {
      tell(Report::LOCKED,
           std::format("The update waits: {}. To override it: steppe node meta apply -node-id {:.8} {}=true",
                       lock.error().message(), context.node->id(), model::kIgnoreLocksMeta));
    }
    STEPPE_CO_TRY_VOID(co_await pause(kLockLook, stop));
  }

  machine_.lock_taken();
  co_return Result<>();
}

io::Task<Result<>> Preparation::hold_lock(std::stop_token stop) {
  tell(Report::READY, std::format("Version {} is ready to start", version()));
  STEPPE_CO_TRY_VOID(co_await pause(kLockHold, stop));
  machine_.hold_over();

  // A task without a lock file stays ready. Servers that give no turns would not ask again.
  if (lock_ && runner_.alloc().update_order().has_version())
    tell(Report::DOWNLOADED,
         std::format("Version {} is downloaded, and waits until the servers let it start", version()));
  co_return Result<>();
}

io::Task<Result<>> Preparation::stop_runner(std::stop_token stop) {
  clear_report();
  if (deferred_stop_ != nullptr) runner_.update(std::move(deferred_stop_));
  owner_.stop_began();

  while (!stop.stop_requested() && !runner_.finished()) (void)co_await pause(kLockLook, stop);
  ended_ = true;
  co_return Result<>();
}

}  // namespace steppe::client
