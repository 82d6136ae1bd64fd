#include "agent/client/updates/node_updates.h"

#include <format>

#include "agent/client/link/server_link.h"
#include "agent/client/updates/download_tries.h"
#include "agent/client/updates/update_lock.h"
#include "agent/client/updates/way_back.h"
#include "agent/fetch/kept_artifacts.h"
#include "agent/fetch/staged_artifacts.h"
#include "agent/model/edge.h"
#include "agent/model/update_kind.h"
#include "agent/schema/node.pb.h"
#include "init/base/text.h"
#include "init/io/backoff.h"

namespace steppe::client {
namespace {

constexpr io::Backoff::Steps kDownloadRetry{std::chrono::seconds(2), std::chrono::seconds(30)};
// A job without deployments still wants its version after the download has failed for good.
constexpr io::Backoff::Steps kFailedDownloadRetry{std::chrono::seconds(30), std::chrono::minutes(30)};
constexpr Duration kNextJobLimit = std::chrono::seconds(30), kNextJobPause = std::chrono::seconds(3);
constexpr Duration kLockLook = std::chrono::milliseconds(200);
// The node keeps the lock this long for the servers' order to stop. Then the task may have it again.
constexpr Duration kLockHold = std::chrono::seconds(10);
constexpr size_t kLongestUpdateReport = 1000;

Error update_is_off() { return {Code::kCancelled, "the update is off"}; }

std::string download_failure_text(uint64_t version, const Error& error) {
  return std::format("Version {} was not downloaded{}: {}", version,
                     is_disk_full(error) ? ", as the disk has no room for both versions" : "", error.message());
}

}  // namespace

void NodeUpdates::deliver(AllocRunner& runner, std::unique_ptr<schema::Allocation> alloc) {
  const std::string id = alloc->id();
  const std::optional<uint64_t> asked = model::asked_version(*alloc);
  const auto found = preparations_.find(id);
  const std::shared_ptr<Preparation> before = found == preparations_.end() ? nullptr : found->second;

  const bool replaced = alloc->desired_status() != "run" && alloc->desired_description() == model::kStoppedForUpdate;
  const bool defers = replaced && runner.desired_to_run() && model::honours_update_locks(*parts_.context.node);
  if (!defers) runner.update(std::exchange(alloc, nullptr));

  const bool prepares = runner.desired_to_run() && asked > runner.alloc().job().version();
  if (!defers && prepares && before != nullptr && before->report.version == asked) return changed_(id);

  forget(id);
  if (before != nullptr) changed_(id);
  if (!defers && !prepares) return;

  const auto work = std::make_shared<Preparation>(
      Preparation{.runner = runner, .report = {asked.value_or(0)}, .deferred_stop = std::move(alloc)});
  if (before != nullptr && defers) work->lock = std::move(before->lock);
  preparations_[id] = work;
  scope_.spawn(prepare(work));
}

void NodeUpdates::forget(const std::string& alloc_id) {
  if (auto ended = preparations_.extract(alloc_id)) ended.mapped()->stop.request_stop();
}

void NodeUpdates::describe(schema::Allocation& status) const {
  const auto found = preparations_.find(status.id());
  if (found != preparations_.end() && !found->second->report.message.empty())
    model::add_update_report(found->second->report, status);
}

void NodeUpdates::report(Preparation& work, Stage stage, std::string message) const {
  if (work.stop.stop_requested()) return;

  for (const auto& task : work.runner.tasks()) message = task->secrets().removed_from(message);
  message = to_utf8(message.substr(0, kLongestUpdateReport));
  if (stage == work.report.stage && message == work.report.message) return;

  work.report = {work.report.version, stage, std::move(message), parts_.context.loop.wall(),
                 stage == Stage::kDownloading && !work.last_failure.empty()};
  changed_(work.runner.alloc().id());
}

void NodeUpdates::report_trouble(Preparation& work, Stage stage, std::string message) const {
  if (work.stop.stop_requested()) return;

  // The report's text has no secrets.
  report(work, stage, std::move(message));
  parts_.context.logger.warn("an update is held up",
                             {{"alloc_id", work.runner.alloc().id()}, {"why", work.report.message}});
}

// Succeeds only if the runner is still there afterwards.
io::Task<Result<>> NodeUpdates::pause(const Preparation& work, Duration time) const {
  (void)co_await io::sleep_for(parts_.context.loop, time, work.stop.get_token());
  if (work.stop.stop_requested()) co_return update_is_off();
  co_return Result<>();
}

io::Task<void> NodeUpdates::prepare(std::shared_ptr<Preparation> work) {
  const std::stop_callback with_client(scope_.token(), [&work] { work->stop.request_stop(); });
  while (!work->stop.stop_requested() && work->runner.recovering()) (void)co_await pause(*work, kLockLook);
  if (work->stop.stop_requested()) co_return;

  // Each of these fails only when the update is off, or has failed for good.
  if (work->deferred_stop != nullptr) {
    (void)co_await stop_under_lock(*work);
  } else if (const Result<> downloaded = co_await download(*work); downloaded.ok()) {
    (void)co_await announce_ready(*work);
  }
  work->lock = {};
}

// Gives nothing if the servers are too old to say.
io::Task<Result<std::optional<schema::Job>>> NodeUpdates::fetch_next_job(Preparation& work) const {
  const ClientContext& context = parts_.context;
  for (int failures = 0; !work.stop.stop_requested(); ++failures) {
    const io::Deadline deadline = io::Deadline::in(context.loop, kNextJobLimit, work.stop.get_token());
    const Result<std::string> encoded = co_await context.servers->next_job(
        context.node->id(), context.node->secret_id(), work.runner.alloc().id(), deadline);
    if (work.stop.stop_requested()) break;
    if (!encoded.ok() && encoded.error().code() == Code::kUnsupported) co_return std::optional<schema::Job>();

    if (encoded.ok()) {
      schema::Job job;
      if (!job.ParseFromString(*encoded) || job.version() != work.report.version) break;
      co_return std::optional(std::move(job));
    }

    if (failures == 0 && work.report.stage != Stage::kFailed) {
      const std::string text =
          std::format("Version {}: waiting for the servers: {}", work.report.version, encoded.error().message());
      report_trouble(work, Stage::kDownloading, text);
    }
    (void)co_await pause(work, kNextJobPause);
  }
  co_return update_is_off();
}

io::Task<Result<>> NodeUpdates::download_once(Preparation& work, schema::Job next) const {
  const auto progress = [&](const std::string& text) {
    if (work.report.stage == Stage::kFailed) return;
    const std::string earlier = work.last_failure.empty() ? "" : ". The last try failed: " + work.last_failure;
    report(work, Stage::kDownloading, std::format("Version {}: {}{}", work.report.version, text, earlier));
  };
  if (work.last_failure.empty()) progress("downloading, while this version keeps running");

  const std::string id = work.runner.alloc().id();
  for (TaskInput& task : future_tasks(parts_.context, work.runner, std::move(next)))
    STEPPE_CO_TRY_VOID(co_await download_early(parts_, std::move(task), id, progress, work.stop.get_token()));
  co_return Result<>();
}

// If the servers do not answer right after a failure, the node's own link is to blame, and the count starts again.
io::Task<Result<>> NodeUpdates::download(Preparation& work) const {
  io::Loop& loop = parts_.context.loop;
  STEPPE_CO_TRY(std::optional<schema::Job> next, co_await fetch_next_job(work));
  const schema::TaskGroup* group = next ? model::find_group(*next, work.runner.alloc().task_group()) : nullptr;
  if (group == nullptr) co_return Result<>();

  DownloadTries tries(group->update());
  io::Backoff soon(loop, parts_.context.rng, kDownloadRetry), seldom(loop, parts_.context.rng, kFailedDownloadRetry);
  while (next) {
    const Result<> done = co_await download_once(work, *next);
    if (done.ok()) break;

    const MonoTime failed_at = loop.now();
    work.last_failure = done.error().message();
    STEPPE_CO_TRY(next, co_await fetch_next_job(work));
    if (loop.now() - failed_at >= kNextJobPause) {
      tries.reset();
      soon.reset();
    }

    const std::optional<Duration> left = tries.count_failure(done.error(), loop.now());
    if (left) {
      report_trouble(work, Stage::kDownloading,
                     std::format("Version {} is not downloaded yet, and the node keeps trying for up to {}: {}",
                                 work.report.version, format_duration(tries.patience()), work.last_failure));
    } else {
      report_trouble(work, Stage::kFailed, download_failure_text(work.report.version, done.error()));
    }
    // The report stays, and the owner's next `job run` makes a new version.
    if (tries.is_futile()) co_return done;

    STEPPE_CO_TRY_VOID(co_await pause(work, left ? std::min(*left, soon.next()) : seldom.next()));
    // The deployment may have failed meanwhile.
    STEPPE_CO_TRY(next, co_await fetch_next_job(work));
  }
  co_return Result<>();
}

io::Task<Result<>> NodeUpdates::await_lock(Preparation& work) const {
  if (work.stop.stop_requested()) co_return update_is_off();

  while (!work.lock && work.runner.has_directory() && model::honours_update_locks(*parts_.context.node)) {
    // Only the servers order the stop, so the task keeps its lock while they are out of reach.
    if (work.deferred_stop == nullptr && parts_.context.without_servers()) {
      STEPPE_CO_TRY_VOID(co_await pause(work, kLockLook));
      continue;
    }

    Result<kernel::Fd> lock = take_update_lock(work.runner.directory().root());
    if (lock.ok()) {
      work.lock = *std::move(lock);
      break;
    }

    if (work.report.stage != Stage::kLocked) {
      report(work, Stage::kLocked,
             std::format("The update waits: {}. To override it: steppe node meta apply -node-id {:.8} {}=true",
                         lock.error().message(), parts_.context.node->id(), model::kIgnoreLocksMeta));
    }
    STEPPE_CO_TRY_VOID(co_await pause(work, kLockLook));
  }
  co_return Result<>();
}

io::Task<Result<>> NodeUpdates::announce_ready(Preparation& work) const {
  STEPPE_CO_TRY_VOID(co_await await_lock(work));
  report(work, Stage::kReady, std::format("Version {} is ready to start", work.report.version));
  co_return co_await pause(work, kLockHold);
}

io::Task<Result<>> NodeUpdates::stop_under_lock(Preparation& work) const {
  STEPPE_CO_TRY_VOID(co_await await_lock(work));
  report(work, Stage::kReady, "");
  work.runner.update(std::move(work.deferred_stop));

  while (!work.runner.finished()) STEPPE_CO_TRY_VOID(co_await pause(work, kLockLook));
  co_return Result<>();
}

io::Task<void> NodeUpdates::sweep(double threshold) {
  co_await ahead_.expire();

  const std::string& root = parts_.context.alloc_root_path;
  std::set<std::string> wanted = ahead_.staged();
  for (const auto& [id, runner] : allocs_) {
    if (runner->finished()) continue;

    const schema::Allocation& alloc = runner->alloc();
    const uint64_t version = alloc.job().version(), asked = model::asked_version(alloc).value_or(0);
    if (asked > version) wanted.insert(StagedArtifacts(root, id, asked).name());
    wanted.insert(StagedArtifacts(root, alloc.previous_allocation(), version).name());
  }

  KeptArtifact::Instances instances;
  for (const auto& [instance, way] : ways_back(allocs_)) instances[instance] = way.version;
  if (parts_.images != nullptr) co_await parts_.images->keep_ways_back(allocs_to_go_back_to(allocs_));

  const Result<> swept =
      co_await io::run_blocking(parts_.context.loop, [&, now = parts_.context.loop.wall()]() -> Result<> {
        STEPPE_TRY_VOID(StagedArtifacts::sweep(root, wanted));
        return KeptArtifact::collect(root, instances, threshold, now);
      });
  if (!swept.ok()) parts_.context.logger.warn("unused artifacts were not removed", {{"error", swept.error()}});
}

}  // namespace steppe::client
