#include "agent/client/standby/home_copies.h"

#include <filesystem>
#include <format>

#include "agent/client/standby/copy_files.h"
#include "agent/client/standby/paused_tasks.h"
#include "agent/client/volumes/copy_records.h"
#include "agent/client/volumes/data_paths.h"
#include "agent/model/group_data.h"
#include "agent/volumes/offers.h"
#include "agent/volumes/standby.h"
#include "init/sys/bulk/priority.h"
#include "init/sys/kernel/file_access.h"
#include "init/upgrade/sha256.h"

namespace steppe::client {
namespace {

constexpr Duration kCopyRoomPeriod = std::chrono::seconds(5), kCopyLookLimit = std::chrono::seconds(5);
constexpr Duration kUnusedMomentLifetime = std::chrono::hours(25);  // Copies and backups are made at least daily.

using FoundCopies = std::map<std::string, std::optional<schema::MomentManifest>>;  // by directory

// (blocks)
Result<FoundCopies> find_copies(const std::string& root) {
  const Result<kernel::Beneath> all = kernel::Beneath::at(root);
  if (!all.ok() && all.error().code() == Code::kNotFound) return FoundCopies();
  if (!all.ok()) return all.error();

  FoundCopies found;
  STEPPE_TRY(const auto entries, all->list(""));
  for (const kernel::DirectoryEntry& entry : entries) {
    const std::string directory = root + "/" + entry.name;
    Result<schema::MomentManifest> manifest = copy_files::complete_manifest(directory);
    found[directory] = manifest.ok() ? std::optional(*std::move(manifest)) : std::nullopt;
  }
  return found;
}

// (blocks) Holds halfway between the room that copies leave and the reserve for which tasks are evicted.
Result<bool> copies_crowd_the_disk(const std::string& root) {
  STEPPE_TRY(const kernel::Beneath tree, kernel::Beneath::at(root));
  STEPPE_TRY(const uint64_t reserve, volumes::node_reserve(tree));
  return !volumes::check_clone_room(tree, {.keep_free = reserve / 2 * 3}).ok();
}

// (blocks)
Result<schema::MomentManifest> with_real_targets(schema::MomentManifest manifest, const VolumeSettings& settings) {
  for (schema::MomentVolume& volume : *manifest.mutable_volumes()) {
    schema::HomeData& data = *volume.mutable_data();
    if (data.kind() == model::kHostPath || !volume.bound_path().empty()) {
      STEPPE_TRY(*data.mutable_path(), resolve_host_path(settings, data.path()));
      continue;
    }

    std::error_code failed;
    const std::string real = std::filesystem::weakly_canonical(data.path(), failed);
    if (failed) return Error::from_errno(failed.value(), "resolve " + data.path());
    data.set_path(real);
  }
  return manifest;
}

// Only the kind and the name of the data count here. The rest was true on the node that the copy is from.
Result<schema::HomeData> place_on_node(const NodeLink& node, std::string_view space,
                                       const schema::MomentVolume& volume) {
  schema::HomeData data, asked;
  data.set_kind(volume.data().kind());
  data.set_name(volume.data().name());
  asked.set_kind(volume.bound_path().empty() ? data.kind() : model::kHostPath);
  asked.set_name(volume.bound_path().empty() ? data.name() : volume.bound_path());
  STEPPE_TRY(*data.mutable_path(), data_path(node, space, asked));

  const auto* offer = volumes::find_own_offer(*node.client->context.node, space, data.name());
  if (data.kind() == model::kHostVolume && offer != nullptr) data.set_volume_id(offer->id());
  return data;
}

}  // namespace

std::string HomeCopies::directory_of(const schema::InstanceName& instance) const {
  return std::format("{}/{:.32}", root(), hex(upgrade::sha256(as_bytes(volumes::instance_key(instance)))));
}

// A step that was given up must end before the next one touches the same files.
io::HangGuard& HomeCopies::disk_of(const std::string& directory) {
  return disks_.try_emplace(directory, node_.loop).first->second;
}

std::shared_ptr<volumes::DigestCache> HomeCopies::digests_of(const std::string& tree) {
  std::shared_ptr<volumes::DigestCache>& cache = digests_[tree];
  if (!cache) cache = std::make_shared<volumes::DigestCache>(tree + copy_files::kDigestsSuffix);
  return cache;
}

void HomeCopies::forget_tree(const std::string& tree) {
  stages_.erase(tree);
  digests_.erase(tree);
}

void HomeCopies::note_use(const std::string& directory) {
  used_[directory] = node_.loop.now();
  has_files_.set();
}

void HomeCopies::set_complete(const std::string& key, std::optional<schema::MomentManifest> manifest) {
  const bool had_none = complete_.empty();
  if (manifest) complete_[key] = *std::move(manifest);
  else complete_.erase(key);
  if (had_none != complete_.empty()) node_.client->refresh_node();
}

io::Task<void> HomeCopies::load() {
  const Result<FoundCopies> found =
      co_await disk_of(root()).run(std::bind_front(find_copies, root()), io::Deadline::in(node_.loop, kCopyLookLimit));
  if (!found.ok()) co_return node_.logger.error("the standby copies cannot be listed", {{"error", found.error()}});

  for (const auto& [directory, manifest] : *found) {
    note_use(directory);
    if (manifest) set_complete(volumes::instance_key(manifest->instance()), manifest);
  }
}

io::Task<Result<>> HomeCopies::remove_interim(std::string directory, io::Deadline turn_deadline) {
  const std::string path = directory + "/" + copy_files::kInterim;
  STEPPE_CO_TRY(const auto turn, co_await moment_turns_.take(path, turn_deadline));
  forget_tree(path);
  co_return co_await disk_of(directory).run(std::bind_front(copy_files::remove_with_digests, path),
                                            {.stop = turn_deadline.stop});
}

// What is in use is left for the next round.
io::Task<void> HomeCopies::remove_work_files(std::string directory, std::stop_token stop) {
  const io::Deadline soon = io::Deadline::in(node_.loop, std::chrono::milliseconds(1), stop);
  if (!(co_await remove_interim(directory, soon)).ok()) co_return;

  const std::string moment = directory + "/" + copy_files::kMoment;
  const auto moment_turn = co_await moment_turns_.take(moment, soon);
  const auto copy_turn = co_await copy_turns_.take(directory, soon);
  if (!moment_turn.ok() || !copy_turn.ok()) co_return;

  forget_tree(moment);
  forget_tree(directory + "/" + copy_files::kSpare);
  auto remove = [directory, moment]() -> Result<> {
    STEPPE_TRY_VOID(copy_files::remove_with_digests(moment));
    STEPPE_TRY_VOID(copy_files::remove_spare(directory));
    std::error_code has_more;
    std::filesystem::remove(directory, has_more);
    return {};
  };
  const Result<> removed = co_await disk_of(directory).run(std::move(remove), {.stop = stop});
  if (removed.ok()) used_.erase(directory);
}

io::Task<void> HomeCopies::run(std::stop_token stop) {
  while ((co_await has_files_.wait({.stop = stop})).ok()) {
    if (!(co_await io::sleep_for(node_.loop, kCopyRoomPeriod, stop)).ok()) break;
    const Result<bool> crowded = co_await disk_of(root()).run(std::bind_front(copies_crowd_the_disk, root()),
                                                              io::Deadline::in(node_.loop, kCopyLookLimit, stop));

    for (const auto& [directory, used] : std::map(used_)) {
      if (crowded.value_or(false) || node_.loop.now() - used > kUnusedMomentLifetime)
        co_await remove_work_files(directory, stop);
    }
    if (used_.empty()) has_files_.reset();
  }
}

io::Task<Result<schema::MomentManifest>> HomeCopies::inspect(schema::InstanceName instance, std::stop_token stop) {
  const std::string directory = directory_of(instance);
  Result<schema::MomentManifest> manifest =
      co_await disk_of(directory).run(std::bind_front(copy_files::checked_manifest, directory), {.stop = stop});
  if (!manifest.ok() && manifest.error().code() == Code::kNotFound)
    co_return Error(Code::kNotFound, std::format("it has no copy of {}", instance.name()));
  co_return manifest;
}

io::Task<Result<HomeCopies::Filling>> HomeCopies::begin_fill(schema::InstanceName instance, Base base,
                                                             std::stop_token stop) {
  const std::string directory = directory_of(instance);
  Filling filling{.directory = directory + "/" + copy_files::kSpare, .instance = std::move(instance)};
  STEPPE_CO_TRY(filling.turn, co_await copy_turns_.take(directory, {.stop = stop}));
  note_use(directory);

  auto arrange = [&clock = node_.loop, directory, base, stop]() -> Result<> {
    if (base == Base::kCompleteCopy) return copy_files::prepare_spare(clock, directory, stop);
    STEPPE_TRY_VOID(copy_files::remove_spare(directory));
    return copy_files::make_subdirectory(directory, copy_files::kSpare);
  };
  STEPPE_CO_TRY_VOID(co_await disk_of(directory).run(bulk::at_low_priority(std::move(arrange)), {.stop = stop}));
  co_return filling;
}

io::Task<Result<schema::MomentManifest>> HomeCopies::complete_fill(Filling filling, std::stop_token stop) {
  const std::string directory = directory_of(filling.instance);
  auto promote = std::bind_front(copy_files::promote_spare, directory, filling.instance);
  STEPPE_CO_TRY(schema::MomentManifest manifest, co_await disk_of(directory).run(std::move(promote), {.stop = stop}));

  note_use(directory);
  set_complete(volumes::instance_key(filling.instance), manifest);
  co_return manifest;
}

io::Task<Result<std::vector<schema::HomeData>>> HomeCopies::install(schema::InstanceName instance, std::string id,
                                                                    Files files, std::stop_token stop) {
  const std::string directory = directory_of(instance);
  STEPPE_CO_TRY(const auto turn, co_await copy_turns_.take(directory, {.stop = stop}));
  STEPPE_CO_TRY(schema::MomentManifest manifest, co_await inspect(instance, stop));
  for (schema::MomentVolume& volume : *manifest.mutable_volumes()) {
    STEPPE_CO_TRY(*volume.mutable_data(), place_on_node(node_, instance.namespace_(), volume));
  }

  auto resolve = std::bind_front(with_real_targets, std::move(manifest), node_.settings);
  copy_files::Installation installation{.id = std::move(id), .replace = files == Files::kReplace};
  STEPPE_CO_TRY(installation.manifest, co_await disk_of(directory).run(std::move(resolve), {.stop = stop}));

  std::vector<schema::HomeData> installed;
  std::vector<std::string> paths;
  for (const schema::MomentVolume& volume : installation.manifest.volumes()) {
    installed.push_back(volume.data());
    paths.push_back(volume.data().path());
  }
  co_await uses_.resolve_links(paths, stop);
  STEPPE_CO_TRY(const std::set<RunningTask> users, tasks_using(node_, uses_, paths, PathUse::Reach::kInside));
  if (!users.empty()) {
    co_return Error(Code::kExists,
                    std::format("allocation {:.8} uses the volumes: stop its job first", users.begin()->alloc_id));
  }

  CopyRecords& records = host_.copy_records();
  std::vector<CopyRecords::Reservation> reserved;
  std::vector<std::string> retired;
  for (const schema::HomeData& data : installed) {
    STEPPE_CO_TRY_VOID(host_.check_no_import(data.path()));
    STEPPE_CO_TRY(reserved.emplace_back(), records.reserve_to_replace(data.name(), data.path()));
    if (auto key = records.retired_copy_at(data.path())) retired.push_back(*std::move(key));
  }

  // What a move has left behind is known to be outdated.
  installation.replace = installation.replace || retired.size() == installed.size();
  auto work = [&clock = node_.loop, directory, installation, reserved, stop] {
    return copy_files::install(clock, directory, installation, stop);
  };
  STEPPE_CO_TRY_VOID(co_await disk_of(directory).run(std::move(work), {.stop = stop}));
  for (std::string& key : retired) STEPPE_CO_TRY_VOID(co_await records.forget(std::move(key)));
  co_return installed;
}

io::Task<Result<>> HomeCopies::seed(std::string space, schema::HomeData data, std::string path, std::stop_token stop) {
  for (const auto& [key, manifest] : std::map(complete_)) {
    if (manifest.instance().namespace_() != space) continue;

    for (const schema::MomentVolume& volume : manifest.volumes()) {
      if (volume.data().kind() != data.kind() || volume.data().name() != data.name()) continue;
      const std::string directory = directory_of(manifest.instance());
      STEPPE_CO_TRY(const auto turn, co_await copy_turns_.take(directory, {.stop = stop}));

      const std::string from = std::format("{}/{}/{}", directory, copy_files::kComplete, volume.directory());
      auto clone = [&clock = node_.loop, from, path, stop]() -> Result<> {
        STEPPE_TRY(const volumes::CloneLimits limits, copy_files::limits_for_copy(path, stop));
        return copy_files::clone_directory(clock, from, path, limits);
      };

      // The move writes there next, so this waits for the clone to notice `stop`.
      co_return co_await disk_of(directory).run(bulk::at_low_priority(std::move(clone)), {.stop = node_.client->stop});
    }
  }
  co_return Result<>();
}

io::Task<Result<>> HomeCopies::discard(schema::InstanceName instance, std::stop_token stop) {
  const std::string directory = directory_of(instance);
  const std::string moment = directory + "/" + copy_files::kMoment, interim = directory + "/" + copy_files::kInterim;
  STEPPE_CO_TRY(const auto moment_turn, co_await moment_turns_.take(moment, {.stop = stop}));
  STEPPE_CO_TRY(const auto interim_turn, co_await moment_turns_.take(interim, {.stop = stop}));
  STEPPE_CO_TRY(const auto copy_turn, co_await copy_turns_.take(directory, {.stop = stop}));
  for (const std::string& tree : {moment, interim, directory + "/" + copy_files::kSpare}) forget_tree(tree);
  set_complete(volumes::instance_key(instance), std::nullopt);

  auto remove = std::bind_front(copy_files::remove_instance, directory);
  STEPPE_CO_TRY_VOID(co_await disk_of(directory).run(std::move(remove), {.stop = stop}));
  used_.erase(directory);
  co_return Result<>();
}

}  // namespace steppe::client
