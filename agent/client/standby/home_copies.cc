#include "agent/client/standby/home_copies.h"

#include <filesystem>
#include <format>

#include "agent/client/standby/generation_files.h"
#include "agent/client/standby/installation.h"
#include "agent/client/standby/stored_copy.h"
#include "agent/client/volumes/copy_records.h"
#include "agent/volumes/standby.h"
#include "init/sys/bulk/priority.h"
#include "init/sys/kernel/file_access.h"
#include "init/upgrade/sha256.h"

namespace steppe::client {
namespace {

constexpr Duration kCopyRoomPeriod = std::chrono::seconds(5), kCopyLookLimit = std::chrono::seconds(5);
constexpr Duration kUnusedMomentLifetime = std::chrono::hours(25);  // Copies and backups are made at least daily.
constexpr Duration kScrubStepPeriod = std::chrono::minutes(1), kScrubRest = std::chrono::hours(24);

// (blocks) Holds halfway between the room that copies leave and the reserve for which tasks are evicted.
Result<bool> copies_crowd_the_disk(const std::string& root) {
  STEPPE_TRY(const kernel::Beneath tree, kernel::Beneath::at(root));
  STEPPE_TRY(const uint64_t reserve, volumes::node_reserve(tree));
  return !volumes::check_clone_room(tree, {.keep_free = reserve / 2 * 3}).ok();
}

// (blocks) A failover to a generation has given up the complete copy.
Result<> discard_files(const std::string& directory, const schema::StandbyOrder& order, WallTime now) {
  if (order.with_generations()) return copy_files::remove_instance(directory);

  STEPPE_TRY(const schema::CopyInstallation record, copy_files::read_installation(directory));
  const bool went_back = record.id() == order.id() && record.targets_size() > 0 &&
                         record.targets(0).directory().starts_with(copy_files::kGenerations);
  return copy_files::retire_instance(directory, order.moment(),
                                     went_back ? Succession::kGivenUp : Succession::kRefreshed, now);
}

}  // namespace

// What an instance's directory holds. The calls block.
struct HomeCopies::Found {
  std::optional<schema::MomentManifest> complete;
  Generations generations;
  std::string damage;
  schema::CopyInstallation installation;

  static Result<Found> in(const std::string& directory) {
    Found found;
    const Result<kernel::Beneath> tree = kernel::Beneath::at(directory);
    if (!tree.ok() && tree.error().code() == Code::kNotFound) return found;
    if (!tree.ok()) return tree.error();

    if (const auto copy = copy_files::find_copy(directory); copy.ok()) found.complete = copy->manifest;
    found.damage = copy_files::damage_of(directory + "/" + copy_files::kComplete);
    found.generations = copy_files::read_generations(*tree).value_or(Generations());
    found.installation = copy_files::read_installation(directory).value_or(schema::CopyInstallation());
    return found;
  }

  static Result<std::map<std::string, Found>> below(const std::string& root) {
    std::map<std::string, Found> found;
    const Result<kernel::Beneath> all = kernel::Beneath::at(root);
    if (!all.ok() && all.error().code() == Code::kNotFound) return found;
    if (!all.ok()) return all.error();

    STEPPE_TRY(const auto entries, all->list(""));
    for (const kernel::DirectoryEntry& entry : entries) {
      const std::string directory = root + "/" + entry.name;
      found[directory] = in(directory).value_or(Found());
    }
    return found;
  }
};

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

void HomeCopies::note_found(const std::string& directory, const Found& found) {
  const bool had_none = complete_.empty();
  std::erase_if(complete_, [&](const auto& entry) { return directory_of(entry.second.instance()) == directory; });
  if (found.complete) complete_[volumes::instance_key(found.complete->instance())] = *found.complete;
  if (had_none != complete_.empty()) node_.client->refresh_node();

  Kept& kept = kept_[directory];
  if (!found.damage.empty() && found.damage != kept.damage)
    node_.logger.warn("a standby copy is damaged", {{"directory", directory}, {"damage", found.damage}});
  kept.damage = found.damage;
  kept.generations = found.generations;
  if (kept.scrub_at == MonoTime()) kept.scrub_at = node_.loop.now() + kScrubStepPeriod;
  if (!found.complete && found.generations.empty() && found.damage.empty()) kept_.erase(directory);
}

io::Task<void> HomeCopies::reload(std::string directory) {
  const Result<Found> found =
      co_await disk_of(directory).run(std::bind_front(Found::in, directory), {.stop = node_.client->stop});
  if (found.ok()) note_found(directory, *found);
}

io::Task<void> HomeCopies::load() {
  const auto all =
      co_await disk_of(root()).run(std::bind_front(Found::below, root()), io::Deadline::in(node_.loop, kCopyLookLimit));
  if (!all.ok()) co_return node_.logger.error("the standby copies cannot be listed", {{"error", all.error()}});

  for (const auto& [directory, found] : *all) {
    note_use(directory);
    note_found(directory, found);
    if (!copy_files::is_unsettled(found.installation)) continue;

    node_.logger.warn("tasks wait until an interrupted restore or failover is finished or undone",
                      {{"directory", directory}});
    Reservations& reserved = unsettled_[directory];
    for (const schema::MomentVolume& target : found.installation.targets()) {
      auto one = host_.copy_records().reserve_to_replace(target.data().name(), target.data().path());
      if (one.ok()) reserved.push_back(*std::move(one));  // Otherwise a move keeps tasks off.
    }
  }
}

void HomeCopies::describe(const schema::InstanceName& instance, schema::StandbyAnswer& answer) const {
  const auto kept = kept_.find(directory_of(instance));
  if (kept == kept_.end()) return;

  answer.set_damage(kept->second.damage);
  for (const schema::Generation& generation : kept->second.generations) {
    schema::Generation& listed = *answer.add_generations() = generation;
    listed.set_node_id(node_.client->context.node->id());
    listed.set_node_name(node_.client->context.node->name());
  }
}

io::Task<bool> HomeCopies::has_unused_copy(std::string name, std::string home_node_id, std::stop_token stop) {
  const std::string directory = root() + "/" + name;
  if (!kept_.contains(directory)) co_return false;

  const Result<Found> found = co_await disk_of(directory).run(std::bind_front(Found::in, directory),
                                                              io::Deadline::in(node_.loop, kCopyLookLimit, stop));
  co_return found.ok() && found->complete && found->complete->node_id() == home_node_id &&
      found->installation.id().empty();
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
  forget_tree(directory + "/" + copy_files::kNext);
  auto remove = [directory, moment]() -> Result<> {
    STEPPE_TRY_VOID(copy_files::remove_with_digests(moment));
    STEPPE_TRY_VOID(copy_files::remove_next_copy(directory));
    std::error_code has_more;
    std::filesystem::remove(directory, has_more);
    return {};
  };
  const Result<> removed = co_await disk_of(directory).run(std::move(remove), {.stop = stop});
  if (removed.ok()) used_.erase(directory);
}

io::Task<void> HomeCopies::scrub_and_expire(std::string directory, std::stop_token stop) {
  if (!kept_.contains(directory) || node_.loop.now() < kept_.at(directory).scrub_at) co_return;

  auto work = [directory, part = kept_.at(directory).scrub_part, now = node_.loop.wall()] {
    (void)copy_files::expire_generations(directory, now);  // The next step tries again.
    return copy_files::scrub_copy(directory + "/" + copy_files::kComplete, part);
  };
  const Result<uint64_t> next = co_await disk_of(directory).run(bulk::at_low_priority(std::move(work)), {.stop = stop});

  Kept& kept = kept_[directory];
  kept.scrub_part = next.value_or(0);
  kept.scrub_at = node_.loop.now() + (kept.scrub_part == 0 ? kScrubRest : kScrubStepPeriod);
  co_await reload(directory);
}

// What is in use, or fails, is left for the next round.
io::Task<void> HomeCopies::attend(std::string directory, std::stop_token stop) {
  const auto turn =
      co_await copy_turns_.take(directory, io::Deadline::in(node_.loop, std::chrono::milliseconds(1), stop));
  if (!turn.ok() || !(co_await settle(directory)).ok()) co_return;
  co_await scrub_and_expire(directory, stop);
}

io::Task<void> HomeCopies::run(std::stop_token stop) {
  while ((co_await has_files_.wait({.stop = stop})).ok()) {
    if (!(co_await io::sleep_for(node_.loop, kCopyRoomPeriod, stop)).ok()) break;
    auto sweep = std::bind_front(&ReplacedFiles::sweep, ReplacedFiles{node_.loop, node_.settings.volumes_dir});
    const Result<bool> keeps_replaced = co_await disk_of(root()).run(std::move(sweep), {.stop = stop});
    const Result<bool> crowded = co_await disk_of(root()).run(std::bind_front(copies_crowd_the_disk, root()),
                                                              io::Deadline::in(node_.loop, kCopyLookLimit, stop));

    for (const auto& [directory, used] : std::map(used_)) {
      if (crowded.value_or(false) || node_.loop.now() - used > kUnusedMomentLifetime)
        co_await remove_work_files(directory, stop);
    }

    std::set<std::string> directories;
    for (const auto& [directory, kept] : kept_) directories.insert(directory);
    for (const auto& [directory, reserved] : unsettled_) directories.insert(directory);
    for (const std::string& directory : directories) co_await attend(directory, stop);
    if (used_.empty() && directories.empty() && !keeps_replaced.value_or(false)) has_files_.reset();
  }
}

io::Task<Result<HomeCopies::Filling>> HomeCopies::begin_fill(schema::InstanceName instance, Base base,
                                                             std::stop_token stop) {
  const std::string directory = directory_of(instance);
  Filling filling{.directory = directory + "/" + copy_files::kNext, .instance = std::move(instance)};
  STEPPE_CO_TRY(filling.turn, co_await copy_turns_.take(directory, {.stop = stop}));
  if (base == Base::kEmpty) filling.origin = copy_files::Origin::kBackup;
  note_use(directory);

  // Damage moves no change time, so the cached digests would hide it from the refresh.
  if (kept_.contains(directory) && !kept_.at(directory).damage.empty()) forget_tree(filling.directory);

  auto arrange = [&clock = node_.loop, directory, base, stop]() -> Result<> {
    if (base == Base::kCompleteCopy) return copy_files::prepare_next_copy(clock, directory, stop);
    STEPPE_TRY_VOID(copy_files::remove_next_copy(directory));
    return copy_files::make_subdirectory(directory, copy_files::kNext);
  };
  STEPPE_CO_TRY_VOID(co_await disk_of(directory).run(bulk::at_low_priority(std::move(arrange)), {.stop = stop}));
  co_return filling;
}

io::Task<Result<schema::MomentManifest>> HomeCopies::complete_fill(Filling filling, std::stop_token stop) {
  const std::string directory = directory_of(filling.instance);
  auto promote =
      std::bind_front(copy_files::promote_next_copy, directory, filling.instance, filling.origin, node_.loop.wall());
  Result<schema::MomentManifest> manifest = co_await disk_of(directory).run(std::move(promote), {.stop = stop});

  note_use(directory);
  co_await reload(directory);
  co_return manifest;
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

io::Task<Result<>> HomeCopies::discard(schema::StandbyOrder order, std::stop_token stop) {
  const std::string directory = directory_of(order.instance());
  const std::string moment = directory + "/" + copy_files::kMoment, interim = directory + "/" + copy_files::kInterim;
  STEPPE_CO_TRY(const auto moment_turn, co_await moment_turns_.take(moment, {.stop = stop}));
  STEPPE_CO_TRY(const auto interim_turn, co_await moment_turns_.take(interim, {.stop = stop}));
  STEPPE_CO_TRY(const auto copy_turn, co_await copy_turns_.take(directory, {.stop = stop}));
  for (const std::string& tree : {moment, interim, directory + "/" + copy_files::kNext}) forget_tree(tree);
  STEPPE_CO_TRY_VOID(co_await settle(directory));

  auto remove = std::bind_front(discard_files, directory, std::move(order), node_.loop.wall());
  const Result<> removed = co_await disk_of(directory).run(std::move(remove), {.stop = stop});
  if (removed.ok()) used_.erase(directory);
  co_await reload(directory);
  co_return removed;
}

}  // namespace steppe::client
