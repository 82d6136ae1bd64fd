// The part of HomeCopies that takes moments.
#include <algorithm>
#include <filesystem>
#include <format>

#include "agent/client/lifecycle/task_event.h"
#include "agent/client/standby/copy_files.h"
#include "agent/client/standby/home_copies.h"
#include "agent/client/standby/paused_tasks.h"
#include "agent/client/volumes/data_paths.h"
#include "agent/model/group_data.h"
#include "agent/volumes/moment/moment_stage.h"
#include "init/base/text.h"
#include "init/sys/kernel/host_path.h"

namespace steppe::client {
namespace {

// A task that starts, or a busy moment of the disk, spoils one try. A volume that is too large spoils no pause at all.
constexpr int kMomentTries = 3;
constexpr Duration kLongPause = std::chrono::seconds(10);
constexpr Duration kWaitForBackup = std::chrono::seconds(10);  // A short backup is not worth a second clone.

std::string real_path_of(const std::string& path) {
  std::error_code failed;
  const std::string real = std::filesystem::weakly_canonical(path, failed);
  return failed ? path : real;
}

// (blocks) Leaves out a single file that the job has never changed, such as its configuration.
Result<schema::MomentRequest> with_real_paths(schema::MomentRequest request, const VolumeSettings& settings) {
  auto& all = *request.mutable_volumes();
  for (schema::MomentVolume& volume : all) {
    schema::HomeData& data = *volume.mutable_data();
    if (data.kind() != model::kHostPath) data.set_path(real_path_of(data.path()));
    if (data.kind() != model::kNamedVolume || kernel::path_lies_in(data.path(), real_path_of(settings.named_dir)))
      continue;

    const std::string root = settings.host_path_root.empty() ? "" : real_path_of(settings.host_path_root);
    volume.set_bound_path(data.path().starts_with(root) ? data.path().substr(root.size()) : data.path());
  }

  const auto is_unchanged_file = [](const schema::MomentVolume& volume) {
    std::error_code ignored;
    const schema::HomeData& data = volume.data();
    return !data.digest().empty() && !data.changed() && std::filesystem::is_regular_file(data.path(), ignored);
  };
  all.erase(std::remove_if(all.begin(), all.end(), is_unchanged_file), all.end());
  if (all.empty()) return Error(Code::kInvalid, "the instance has no volume that it has changed");
  return request;
}

// A task's cgroup has the allocation's id in its name.
volumes::MomentStage::FindOpenFiles open_files_of(const std::set<RunningTask>& tasks) {
  std::set<std::string> allocs;
  for (const RunningTask& task : tasks) allocs.insert(task.alloc_id);
  return [allocs](size_t max_descriptors) { return volumes::open_files_in_cgroups(allocs, max_descriptors); };
}

}  // namespace

// A blocking call may outlive its caller, so it shares the ownership of this.
struct HomeCopies::Stage {
  Stage(const Clock& clock, const std::string& directory) : files(clock, directory) {}

  volumes::MomentStage files;
  schema::MomentRequest request;
  volumes::CloneLimits limits;
};

io::Task<Result<Duration>> HomeCopies::finish_paused(std::shared_ptr<Stage> stage, Duration limit,
                                                     std::stop_token stop) {
  // The end of a backup's pause would also end that of a copy.
  STEPPE_CO_TRY(const auto turn, co_await pause_turns_.take(directory_of(stage->request.instance()), {.stop = stop}));

  std::vector<std::string> paths;
  for (const schema::MomentVolume& volume : stage->request.volumes()) paths.push_back(volume.data().path());
  co_await uses_.resolve_links(paths, stop);
  const auto writers = [&] { return tasks_using(node_, uses_, paths, PathUse::Reach::kAlsoAbove); };
  STEPPE_CO_TRY(const std::set<RunningTask> tasks, writers());

  const MonoTime began = node_.loop.now();
  const MonoTime until = tasks.empty() ? io::Deadline().at : began + limit;
  PausedTasks paused(node_);
  Result<> done = co_await paused.pause(tasks, until);
  if (done.ok()) {
    auto finish = [stage, until, tasks] { return stage->files.finish(until, stage->limits, open_files_of(tasks)); };
    done = co_await disk_of(stage->request.instance()).run(std::move(finish), {.stop = stop});
  }
  const Result<> resumed = co_await paused.resume();
  const Duration took = tasks.empty() ? Duration() : node_.loop.now() - began;

  if (done.ok()) done = resumed;
  if (!done.ok() && done.error().code() == Code::kTimeout) co_return stage->files.pause_too_long(limit);
  if (!done.ok() && done.error().code() == Code::kExists)
    co_return Error(Code::kUnavailable, "something that is no task of this node writes to the volumes");
  STEPPE_CO_TRY_VOID(std::move(done));

  STEPPE_CO_TRY(const std::set<RunningTask> afterwards, writers());
  if (afterwards != tasks) co_return Error(Code::kUnavailable, "a task has started or ended during the copy");

  auto confirm = [stage, tasks] { return stage->files.confirm(open_files_of(tasks)); };
  STEPPE_CO_TRY_VOID(co_await disk_of(stage->request.instance()).run(std::move(confirm), {.stop = stop}));
  co_return took;
}

// `moment` has its directory and the turn for it.
io::Task<Result<>> HomeCopies::take_into(Moment& moment, schema::MomentRequest request, int max_tries,
                                         std::stop_token stop) {
  const std::string directory = directory_of(request.instance());
  note_use(directory);

  // After a move, no task has told the path yet.
  for (schema::MomentVolume& volume : *request.mutable_volumes()) {
    if (!volume.data().path().empty()) continue;
    STEPPE_CO_TRY(std::string path, data_path(node_, request.instance().namespace_(), volume.data()));
    volume.mutable_data()->set_path(std::move(path));
  }

  if (!stages_.contains(moment.directory))
    stages_[moment.directory] = std::make_shared<Stage>(node_.loop, moment.directory);
  const std::shared_ptr<Stage> stage = stages_.at(moment.directory);
  const std::string name = std::filesystem::path(moment.directory).filename();
  const auto prepare = [stage, directory, name, request, settings = node_.settings,
                        stop]() -> Result<volumes::MomentStage::Next> {
    STEPPE_TRY(stage->request, with_real_paths(request, settings));
    STEPPE_TRY_VOID(copy_files::make_subdirectory(directory, name.c_str()));
    STEPPE_TRY(stage->limits, copy_files::limits_for_copy(directory, stop));
    return stage->files.prepare(stage->request, stage->limits);
  };
  const auto stop_watching = [stage] {
    stage->files.stop_watching();
    return Result<>();
  };

  schema::MomentManifest fresh;
  for (int tries = 1;; ++tries) {
    fresh.set_taken_at(node_.loop.wall().unix_ns);
    STEPPE_CO_TRY(const auto next, co_await disk_of(directory).run(prepare, {.stop = stop}));
    if (next == volumes::MomentStage::Next::kSeal) break;

    const Result<Duration> paused = co_await finish_paused(stage, Duration(request.max_pause()), stop);
    STEPPE_CO_TRY_VOID(co_await disk_of(directory).run(stop_watching, {.stop = node_.client->stop}));
    moment.paused = paused.value_or(Duration());
    if (paused.ok()) break;

    const bool may_pass = paused.error().code() == Code::kTimeout || paused.error().code() == Code::kUnavailable;
    if (!may_pass || tries == max_tries) co_return paused.error();
    STEPPE_CO_TRY_VOID(co_await io::sleep_for(node_.loop, std::chrono::seconds(1), stop));
  }

  fresh.set_id(Uuid::random(node_.client->context.rng).text());
  fresh.set_node_id(node_.client->context.node->id());
  fresh.set_node_name(node_.client->context.node->name());
  auto seal = [stage, fresh] { return stage->files.seal(fresh); };
  STEPPE_CO_TRY(moment.manifest, co_await disk_of(directory).run(std::move(seal), {.stop = stop}));
  co_return Result<>();
}

io::Task<Result<HomeCopies::Moment>> HomeCopies::take(schema::MomentRequest request, std::stop_token stop) {
  const std::string directory = directory_of(request.instance());
  Moment moment{.directory = directory + "/" + copy_files::kMoment};
  const std::string interim = directory + "/" + copy_files::kInterim;
  const Duration patience = stages_.contains(interim) ? std::chrono::milliseconds(1) : kWaitForBackup;

  auto turn = co_await moment_turns_.take(moment.directory, io::Deadline::in(node_.loop, patience, stop));
  if (turn.ok()) {
    moment.turn = *std::move(turn);
    STEPPE_CO_TRY_VOID(co_await remove_interim(directory, {.stop = stop}));
  } else {
    if (turn.error().code() != Code::kTimeout) co_return turn.error();
    moment.directory = interim;
    STEPPE_CO_TRY(moment.turn, co_await moment_turns_.take(interim, {.stop = stop}));
  }

  STEPPE_CO_TRY_VOID(co_await take_with_any_pause(moment, std::move(request), stop));
  co_return moment;
}

void HomeCopies::report_long_pause(const Moment& moment, Duration usual) {
  const std::string paused = format_duration(std::chrono::ceil<std::chrono::milliseconds>(moment.paused));
  node_.logger.warn("a copy or backup has needed a longer pause than the default",
                    {{"instance", moment.manifest.instance().name()}, {"paused", paused}});

  std::vector<std::string> paths;
  for (const schema::MomentVolume& volume : moment.manifest.volumes()) paths.push_back(volume.data().path());
  const auto tasks = tasks_using(node_, uses_, paths, PathUse::Reach::kAlsoAbove);
  if (!tasks.ok()) return;

  const TaskEvent note = event::with_message(
      "Long Pause",
      std::format("A copy or backup paused the task for {}, since {} was not enough", paused, format_duration(usual)));
  for (const RunningTask& task : *tasks) node_.client->allocs.at(task.alloc_id)->task(task.name)->emit_event(note);
}

io::Task<Result<>> HomeCopies::take_with_any_pause(Moment& moment, schema::MomentRequest request,
                                                   std::stop_token stop) {
  const Duration usual(request.max_pause());
  Result<> taken = co_await take_into(moment, request, kMomentTries, stop);
  if (taken.ok() || taken.error().code() != Code::kTimeout || request.pause_is_explicit() || usual >= kLongPause)
    co_return taken;

  request.set_max_pause(kLongPause.count());
  STEPPE_CO_TRY_VOID(co_await take_into(moment, std::move(request), 1, stop));
  if (moment.paused > usual) report_long_pause(moment, usual);
  co_return Result<>();
}

io::Task<Result<HomeCopies::Moment>> HomeCopies::take_for_backup(schema::MomentRequest request, std::stop_token stop) {
  Moment moment{.directory = directory_of(request.instance()) + "/" + copy_files::kMoment};
  STEPPE_CO_TRY(moment.turn, co_await moment_turns_.take(moment.directory, {.stop = stop}));
  STEPPE_CO_TRY_VOID(co_await take_with_any_pause(moment, std::move(request), stop));
  co_return moment;
}

}  // namespace steppe::client
