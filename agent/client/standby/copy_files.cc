#include "agent/client/standby/copy_files.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <filesystem>
#include <format>
#include <ranges>

#include "agent/client/standby/generation_files.h"
#include "agent/client/standby/stored_copy.h"
#include "agent/client/volumes/host_tools.h"
#include "agent/volumes/archive/checksums.h"
#include "agent/volumes/moment/manifest_file.h"
#include "agent/volumes/moment/tree_clone.h"
#include "agent/volumes/standby.h"
#include "init/sys/bulk/tree_sync.h"
#include "init/sys/tree/tree_walk.h"

namespace steppe::client::copy_files {
namespace {

using kernel::Beneath;

constexpr const char* kReceivingFile = "receiving";  // exists while the next copy is ahead of the complete copy

bool has_mark(const Beneath& instance, const char* tree, const char* mark) {
  return instance.stat(std::format("{}/{}", tree, mark)).ok();
}

struct Handover {
  Generations kept;
  std::string path = {};  // is free for the complete copy, if that becomes a generation
};

Result<Handover> prepare_handover(const std::string& directory, const schema::MomentManifest& next, Succession why,
                                  WallTime now) {
  STEPPE_TRY(const Beneath tree, Beneath::at(directory));
  STEPPE_TRY(Generations before, read_generations(tree));

  // A restored backup is still in its repository.
  schema::MomentManifest previous = read_copy(directory + "/" + kComplete).value_or(schema::MomentManifest());
  const auto is_previous = [&](const schema::Generation& one) { return one.moment().id() == previous.id(); };
  if (has_mark(tree, kComplete, kRestoredFile) || previous.id() == next.id() ||
      std::ranges::any_of(before, is_previous))
    previous.Clear();

  Handover handover{generations_after(std::move(before), previous, next, why, now)};
  if (handover.kept.empty() || !is_previous(handover.kept.back())) return handover;

  handover.path = generation_path(previous.id());
  STEPPE_TRY_VOID(tree.remove_tree(handover.path));
  STEPPE_TRY_VOID(record_generation(tree, handover.kept.back()));
  return handover;
}

Result<> seal_next_copy(const Beneath& tree, const schema::InstanceName& instance, Origin origin) {
  STEPPE_TRY(const Beneath filled, tree.sub(kNext));
  STEPPE_TRY(const schema::MomentManifest manifest, volumes::read_manifest(filled));
  if (volumes::instance_key(manifest.instance()) != volumes::instance_key(instance))
    return {Code::kCorrupt, "the copy is of another instance, " + manifest.instance().name()};

  const bool has_checksums = tree.stat(kNextChecksums).ok();
  STEPPE_TRY_VOID(has_checksums ? tree.move(kNextChecksums, filled, kChecksumsFile)
                                : filled.remove_tree(kChecksumsFile));
  STEPPE_TRY_VOID(write_tally(filled, manifest));
  if (origin == Origin::kBackup) STEPPE_TRY_VOID(filled.write(kRestoredFile, {}, 0600));
  if (!has_checksums) return bulk::sync_tree(filled);

  // The pass that has written the checksums has ended by syncing the volumes.
  return bulk::sync_files(filled, {kTallyFile, kChecksumsFile});
}

// Returns the files whose checksums differ, with their directories. Absent unless both copies have checksums.
// Hard links are left to the refresh, which needs no traffic for them.
std::optional<volumes::ScanScope> differing_files(const Beneath& complete, const Beneath& next) {
  const auto newer = volumes::list_checksummed(complete, kChecksumsFile);
  const auto older = volumes::list_checksummed(next, kChecksumsFile);
  if (!newer.ok() || !older.ok()) return std::nullopt;

  const auto before = [](const volumes::ChecksummedFile& a, const volumes::ChecksummedFile& b) {
    return a.path == b.path ? a.fingerprint < b.fingerprint : kernel::walked_before(a.path, b.path);
  };
  volumes::ChecksummedFiles differing;
  std::ranges::set_symmetric_difference(*newer, *older, std::back_inserter(differing), before);

  volumes::ScanScope scope;
  for (const volumes::ChecksummedFile& file : differing) {
    if (file.hard_link) continue;
    if (!kernel::is_plain_path(file.path)) return std::nullopt;
    for (std::string path = file.path; scope.files.insert(path).second;) path = volumes::directory_of(path);
  }
  return scope;
}

Result<> invalidate_complete(const std::string& directory) {
  const Result<Beneath> complete = Beneath::at(directory + "/" + kComplete);
  if (!complete.ok()) return {};
  STEPPE_TRY_VOID(complete->remove_tree(volumes::kManifestFile));
  return bulk::sync_names(*complete);
}

}  // namespace

volumes::CloneLimits stoppable_limits(uint64_t keep_free, std::stop_token stop) {
  return {keep_free, [stop = std::move(stop)]() -> Result<> {
            return stop.stop_requested() ? Error(Code::kCancelled, "the copy was interrupted") : Result<>();
          }};
}

Result<volumes::CloneLimits> limits_for_copy(const std::string& directory, std::stop_token stop) {
  STEPPE_TRY(const Beneath tree, Beneath::at(directory));
  STEPPE_TRY(const uint64_t reserve, volumes::node_reserve(tree));
  return stoppable_limits(2 * reserve, std::move(stop));
}

Result<> make_subdirectory(const std::string& directory, const char* name) {
  const std::filesystem::path path = directory;
  STEPPE_TRY_VOID(private_directory(path.parent_path().parent_path()));
  STEPPE_TRY(const Beneath all, private_directory(path.parent_path()));
  return all.make_directories((path.filename() / name).string(), 0700);
}

Result<> remove_path(const std::string& path) {
  const Result<Beneath> parent = Beneath::at(std::filesystem::path(path).parent_path());
  if (!parent.ok()) return parent.error().code() == Code::kNotFound ? Result<>() : parent.error();
  return parent->remove_tree(std::filesystem::path(path).filename().string());
}

Result<> remove_with_digests(const std::string& tree) {
  STEPPE_TRY_VOID(remove_path(tree + kDigestsSuffix));
  return remove_path(tree);
}

Result<> remove_instance(const std::string& directory) {
  STEPPE_TRY_VOID(invalidate_complete(directory));
  if (const Result<Beneath> tree = Beneath::at(directory); tree.ok()) STEPPE_TRY_VOID(keep_only(*tree, {}));
  return remove_path(directory);
}

Result<> retire_instance(const std::string& directory, const schema::MomentManifest& next, Succession why,
                         WallTime now) {
  const Result<Beneath> tree = Beneath::at(directory);
  if (!tree.ok()) return tree.error().code() == Code::kNotFound ? Result<>() : tree.error();
  STEPPE_TRY(const Handover handover, prepare_handover(directory, next, why, now));
  if (handover.kept.empty()) return remove_instance(directory);

  // This node may never hear that a volume is no longer left out. While it is, each refresh renews the week.
  if (!handover.path.empty()) STEPPE_TRY_VOID(tree->move(kComplete, *tree, handover.path));
  STEPPE_TRY_VOID(keep_only(*tree, generations_after(handover.kept, {}, {}, why, now)));

  STEPPE_TRY_VOID(invalidate_complete(directory));
  STEPPE_TRY(const auto entries, tree->list(""));
  for (const kernel::DirectoryEntry& entry : entries) {
    if (entry.name != kGenerations) STEPPE_TRY_VOID(tree->remove_tree(entry.name));
  }
  return bulk::sync_names(*tree);
}

Result<> expire_generations(const std::string& directory, WallTime now) {
  STEPPE_TRY(const Beneath tree, Beneath::at(directory));
  STEPPE_TRY(Generations kept, read_generations(tree));
  std::erase_if(kept, [&](const schema::Generation& one) { return has_expired(one, now); });
  return keep_only(tree, kept);
}

Result<Copy> find_copy(const std::string& directory, const std::string& generation) {
  const std::string path = generation.empty() ? kComplete : generation_path(generation);
  Copy copy;
  STEPPE_TRY(copy.manifest, read_copy(directory + "/" + path));
  copy.trees.assign(static_cast<size_t>(copy.manifest.volumes_size()), path);
  if (!generation.empty() && copy.manifest.id() != generation) return Error(Code::kNotFound, "the generation is gone");

  // The right to restore a backup covers only the volumes in it.
  STEPPE_TRY(const Beneath tree, Beneath::at(directory));
  if (!generation.empty() || copy.manifest.left_out().empty() || has_mark(tree, kComplete, kRestoredFile)) return copy;

  STEPPE_TRY(const Generations kept, read_generations(tree));
  for (schema::LeftOutVolume& part : *copy.manifest.mutable_left_out()) {
    for (const schema::Generation& older : kept | std::views::reverse) {
      const schema::MomentVolume* volume = volume_in(older.moment(), volumes::moment_directory_name(part.data()));
      if (volume == nullptr) continue;

      part.set_copied_at(older.moment().taken_at());
      *copy.manifest.add_volumes() = *volume;
      copy.trees.push_back(generation_path(older.moment().id()));
      break;
    }
  }
  return copy;
}

Result<> clone_directory(const Clock& clock, const std::string& from, const std::string& to,
                         const volumes::CloneLimits& limits) {
  STEPPE_TRY(const Beneath source, Beneath::at(from));
  STEPPE_TRY(const Beneath target, Beneath::at(to));
  volumes::TreeClone clone(clock);
  STEPPE_TRY_VOID(clone.update(source, target, volumes::Writers::kStopped, limits));
  return {};
}

Result<> prepare_next_copy(const Clock& clock, const std::string& directory, const std::stop_token& stop) {
  STEPPE_TRY_VOID(make_subdirectory(directory, kNext));
  STEPPE_TRY(const Beneath tree, Beneath::at(directory));
  if (tree.stat(kReceivingFile).ok() || !read_copy(directory + "/" + kComplete).ok()) return {};

  // With reflinks, the next copy shares the blocks that cannot be read.
  if (has_mark(tree, kComplete, kUnreadableFile)) {
    STEPPE_TRY_VOID(remove_next_copy(directory));
    STEPPE_TRY_VOID(make_subdirectory(directory, kNext));
    return tree.write(kReceivingFile, {}, 0600);
  }

  STEPPE_TRY(const volumes::CloneLimits limits, limits_for_copy(directory, stop));
  STEPPE_TRY(const Beneath complete, tree.sub(kComplete));
  STEPPE_TRY(const Beneath filled, tree.sub(kNext));

  const std::optional<volumes::ScanScope> scope = differing_files(complete, filled);
  const auto scan = [&](const Beneath& copy) {
    return scope ? volumes::scan_part(copy, *scope) : volumes::scan_tree(copy);
  };
  STEPPE_TRY(volumes::TreeScan wanted, scan(complete));
  STEPPE_TRY(const volumes::TreeScan present, scan(filled));

  volumes::TreeClone clone(clock);
  clone.trust_sizes_and_times(wanted, present);
  const auto scanned = [&](const Beneath&) { return std::move(wanted); };
  STEPPE_TRY_VOID(clone.update(complete, filled, volumes::Writers::kStopped, limits, scanned));
  return tree.write(kReceivingFile, {}, 0600);
}

Result<> remove_next_copy(const std::string& directory) {
  STEPPE_TRY_VOID(remove_path(directory + "/" + kReceivingFile));
  STEPPE_TRY_VOID(remove_path(directory + "/" + kNextChecksums));
  return remove_with_digests(directory + "/" + kNext);
}

Result<schema::MomentManifest> promote_next_copy(const std::string& directory, const schema::InstanceName& instance,
                                                 Origin origin, WallTime now) {
  STEPPE_TRY(const Beneath tree, Beneath::at(directory));
  STEPPE_TRY_VOID(seal_next_copy(tree, instance, origin));
  STEPPE_TRY(const schema::MomentManifest next, read_copy(directory + "/" + kNext));
  const Succession why = origin == Origin::kBackup ? Succession::kGivenUp : Succession::kRefreshed;
  STEPPE_TRY(const Handover handover, prepare_handover(directory, next, why, now));
  STEPPE_TRY_VOID(tree.remove_tree(kReceivingFile));

  // The next copy first takes the generation's name, so that one exchange both completes the copy and keeps the former.
  const std::string from = handover.path.empty() ? kNext : handover.path;
  if (from != kNext) STEPPE_TRY_VOID(tree.move(kNext, tree, from));
  const unsigned how = tree.stat(kComplete).ok() ? RENAME_EXCHANGE : 0;
  if (::renameat2(tree.fd(), from.c_str(), tree.fd(), kComplete, how) != 0)
    return Error::from_errno(errno, "complete the copy in " + directory);

  // Until this is on disk, a power cut could give the name back to files that the next refresh overwrites.
  STEPPE_TRY_VOID(bulk::sync_names(tree));
  STEPPE_TRY_VOID(keep_only(tree, handover.kept, kNext));
  if (has_mark(tree, kNext, kDamagedFile)) STEPPE_TRY_VOID(tree.remove_tree(kNext));

  STEPPE_TRY(Copy copy, find_copy(directory));
  return std::move(copy.manifest);
}

}  // namespace steppe::client::copy_files
