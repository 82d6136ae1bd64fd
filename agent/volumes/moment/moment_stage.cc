#include "agent/volumes/moment/moment_stage.h"

#include <algorithm>
#include <format>

#include "agent/volumes/moment/disk_encryption.h"
#include "agent/volumes/moment/manifest_file.h"
#include "init/base/text.h"

namespace steppe::volumes {
namespace {

constexpr int kMaxRoundsBeforePause = 5;

std::string volume_title(const schema::HomeData& data) { return data.kind() + " " + data.name(); }

// No link is followed, since a task may own a directory above the path.
Result<kernel::Beneath> open_source(const schema::HomeData& data) {
  STEPPE_TRY(const kernel::Beneath root, kernel::Beneath::at("/"));
  const std::string below = data.path().substr(std::min<size_t>(1, data.path().size()));
  const Result<kernel::FileInfo> info = root.stat(below);
  if (info.ok() && info->type == kernel::FileType::kFile) {
    return Error(Code::kUnsupported,
                 std::format("{} is a single file: mount its directory, or mount it read-only", volume_title(data)));
  }

  Result<kernel::Beneath> source = root.sub(below);
  if (source.ok()) return source;
  const Code code = source.error().code() == Code::kNotFound ? Code::kNotFound : Code::kIo;
  return Error(code, std::format("{} cannot be opened: {}", volume_title(data), source.error().message()));
}

}  // namespace

Result<> MomentStage::arrange_directories() {
  STEPPE_TRY(const kernel::Beneath moment, kernel::Beneath::at(directory_));
  const auto is_wanted = [&](const std::string& name) {
    return std::ranges::contains(request_.volumes(), name, &schema::MomentVolume::directory);
  };

  STEPPE_TRY(const auto entries, moment.list(""));
  for (const kernel::DirectoryEntry& entry : entries) {
    if (is_wanted(entry.name) || entry.name == kManifestFile) continue;
    sealed_.reset();
    clones_.erase(entry.name);
    STEPPE_TRY_VOID(moment.remove_tree(entry.name));
  }

  for (const schema::MomentVolume& volume : request_.volumes()) {
    if (!moment.stat(volume.directory()).ok()) {
      sealed_.reset();
      clones_.erase(volume.directory());
      STEPPE_TRY_VOID(moment.make_directories(volume.directory(), 0700));
    }
    clones_.try_emplace(volume.directory(), clock_);
  }
  return {};
}

// No descriptor outlasts a call, because it would keep the volume from being unmounted.
Result<std::vector<MomentStage::Volume>> MomentStage::open_volumes() const {
  STEPPE_TRY(const kernel::Beneath moment, kernel::Beneath::at(directory_));
  std::vector<Volume> all;
  for (const schema::MomentVolume& volume : request_.volumes()) {
    STEPPE_TRY(kernel::Beneath source, open_source(volume.data()));
    STEPPE_TRY(kernel::Beneath target, moment.sub(volume.directory()));
    all.push_back({volume, std::move(source), std::move(target)});
  }
  return all;
}

Result<TreeClone::Match> MomentStage::scan_all(const std::vector<Volume>& all) {
  auto match = TreeClone::Match::kSameContent;
  scanned_.Clear();
  for (const Volume& volume : all) {
    STEPPE_TRY(const TreeScan scan, scan_tree(volume.source));
    const bool has_files = scan.files.size() > 1;
    if (volume.described.has_files() && !has_files)
      return Error(Code::kNotFound,
                   std::format("{} had files, and is empty now", volume_title(volume.described.data())));

    schema::MomentVolume& listed = *scanned_.add_volumes();
    listed = volume.described;
    listed.set_has_files(has_files);
    scanned_.set_disk_bytes(scanned_.disk_bytes() + scan.disk_bytes);
    match = std::min(match, clones_.at(volume.described.directory()).match(scan));
  }
  return match;
}

Result<MomentStage::Round> MomentStage::clone_all(const std::vector<Volume>& all, Writers writers,
                                                  const CloneLimits& limits) {
  const MonoTime began = clock_.now();
  std::optional<schema::MomentManifest> sealed = std::exchange(sealed_, std::nullopt);  // An error may follow a change.
  Round round;
  for (const Volume& volume : all) {
    TreeClone& clone = clones_.at(volume.described.directory());
    Result<TreeClone::Update> update = clone.update(volume.source, volume.target, writers, limits);
    if (!update.ok()) return std::move(update).error().wrap(volume_title(volume.described.data()));

    if (update->changed) sealed.reset();
    round.flushing += update->flushing;
  }

  sealed_ = std::move(sealed);
  round.took = clock_.now() - began;
  return round;
}

bool MomentStage::uses_reflinks() const {
  return std::ranges::all_of(clones_, [](const auto& entry) { return entry.second.uses_reflinks(); });
}

Error MomentStage::pause_too_long(Duration limit) const {
  return {
      Code::kTimeout,
      std::format("the copy would pause the job for more than {}. Allow more by meta steppe_standby_pause{}",
                  format_duration(limit),
                  uses_reflinks() ? "" : ", or put the volumes and the agent's data on one XFS or Btrfs file system")};
}

Result<MomentStage::Next> MomentStage::prepare(const schema::MomentRequest& request, const CloneLimits& limits) {
  request_ = request;
  for (schema::MomentVolume& volume : *request_.mutable_volumes())
    volume.set_directory(moment_directory_name(volume.data()));
  STEPPE_TRY_VOID(arrange_directories());
  STEPPE_TRY(const std::vector<Volume> all, open_volumes());
  for (const Volume& volume : all) {
    if (!is_on_encrypted_disk(volume.source) || is_on_encrypted_disk(volume.target)) continue;
    return Error(Code::kUnsupported, std::format("{} is on an encrypted disk, and {}, where it would be cloned, is not",
                                                 volume_title(volume.described.data()), directory_));
  }

  STEPPE_TRY(TreeClone::Match match, scan_all(all));
  if (request.max_bytes() != 0 && scanned_.disk_bytes() > request.max_bytes()) {
    return Error(Code::kDenied, std::format("its volumes have {} MiB, which is more than {} MiB",
                                            scanned_.disk_bytes() >> 20, request.max_bytes() >> 20));
  }

  const Duration limit(request.max_pause());
  const CloneLimits unpaced{.keep_free = limits.keep_free, .may_go_on = limits.may_go_on, .pace = nullptr};
  Duration shortest = Duration::max();
  for (int round = 0; round < kMaxRoundsBeforePause && match != TreeClone::Match::kSameContent; ++round) {
    // The first round has the bulk. The later ones must be as quick as the pause, whose length they foretell.
    STEPPE_TRY(const Round done, clone_all(all, Writers::kRunning, round == 0 ? limits : unpaced));
    STEPPE_TRY(match, scan_all(all));
    shortest = std::min(shortest, done.took - done.flushing);

    // What is written during a round is left for the next, so the rounds get shorter.
    if (done.took <= limit / 4 || (round > 0 && done.took <= limit / 2)) break;
  }

  if (match == TreeClone::Match::kSameContent) return Next::kSeal;
  if (shortest > 2 * limit) return pause_too_long(limit);
  return Next::kPauseAndFinish;
}

Result<> MomentStage::finish(MonoTime until, CloneLimits limits) {
  limits.pace = nullptr;
  limits.may_go_on = [this, until]() -> Result<> {
    return clock_.now() < until ? Result<>() : Error(Code::kTimeout, "the pause is over");
  };

  STEPPE_TRY(const std::vector<Volume> all, open_volumes());
  STEPPE_TRY_VOID(clone_all(all, Writers::kStopped, limits));
  STEPPE_TRY(const TreeClone::Match match, scan_all(all));
  STEPPE_TRY_VOID(limits.may_go_on());
  return match == TreeClone::Match::kDiffers ? Result<>(volume_changed()) : Result<>();
}

Result<schema::MomentManifest> MomentStage::seal(schema::MomentManifest fresh) {
  if (sealed_) return *sealed_;

  STEPPE_TRY(const std::vector<Volume> all, open_volumes());
  *fresh.mutable_instance() = request_.instance();
  *fresh.mutable_volumes() = scanned_.volumes();
  fresh.set_disk_bytes(scanned_.disk_bytes());
  fresh.set_encrypted(std::ranges::any_of(all, [](const Volume& one) { return is_on_encrypted_disk(one.source); }));

  STEPPE_TRY(const kernel::Beneath moment, kernel::Beneath::at(directory_));
  STEPPE_TRY_VOID(write_manifest(moment, fresh));
  sealed_ = fresh;
  return fresh;
}

}  // namespace steppe::volumes
