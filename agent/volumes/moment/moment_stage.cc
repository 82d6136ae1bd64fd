#include "agent/volumes/moment/moment_stage.h"

#include <algorithm>
#include <format>

#include "agent/model/group_data.h"
#include "agent/volumes/moment/disk_encryption.h"
#include "agent/volumes/moment/manifest_file.h"
#include "init/base/assert.h"
#include "init/base/text.h"

namespace steppe::volumes {
namespace {

constexpr int kMaxRoundsBeforePause = 5;
constexpr int kLastRoundToNarrowWatch = 2;
constexpr int kMaxMisses = 2;  // The try after so many looks at all files during the pause.

// Decision 0411. A directory that its task has made has no recorded inode until the node has seen files in it.
bool was_emptied_by_task(const schema::HomeData& known, uint64_t inode) {
  if (!known.fault().empty()) return false;
  if (known.inode() == 0) return known.in_use() && !known.held_files();
  return known.inode() == inode && (known.in_use() || !known.held_files());
}

bool is_fault_of_volume(const Error& error) {
  return error.code() == Code::kUnsupported || error.code() == Code::kNotFound || error.code() == Code::kIo ||
         (error.code() == Code::kDenied && error.sys_errno() == 0);
}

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
    STEPPE_TRY_VOID(moment.remove_tree(entry.name));
  }

  std::erase_if(clones_, [&](const auto& entry) { return !is_wanted(entry.first); });
  for (const schema::MomentVolume& volume : request_.volumes()) {
    if (moment.stat(volume.directory()).ok()) continue;
    sealed_.reset();
    STEPPE_TRY_VOID(moment.make_directories(volume.directory(), 0700));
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

Result<TreeScan> MomentStage::scan_volume(const Volume& volume, Extent extent) {
  const auto watch = watches_.find(volume.described.directory());
  if (watch == watches_.end()) return scan_tree(volume.source);
  if (extent == Extent::kChanges) return watch->second.scan_changes(volume.source);
  return watch->second.scan_everything(volume.source);
}

Result<TreeClone::Match> MomentStage::note_scan(const schema::MomentVolume& volume, const TreeScan& scan) {
  const std::string& name = volume.directory();
  if (scan.scope) unconfirmed_.insert(name);
  else sizes_[name] = {scan.files.size(), scan.disk_bytes, scan.skipped};

  const bool has_files = scan.files.size() > 1 || (scan.scope && clones_.at(name).has_files());
  const bool may_be_empty = was_emptied_by_task(volume.data(), scan.files.front().stamp.inode);
  const bool had_files = volume.has_files() || volume.data().held_files();
  if (had_files && !has_files && !may_be_empty)
    return Error(Code::kNotFound, std::format("{} had files, and is empty now", volume_title(volume.data())));

  schema::MomentVolume& listed = *scanned_.add_volumes();
  listed = volume;
  listed.set_has_files(has_files);
  scanned_.set_disk_bytes(scanned_.disk_bytes() + sizes_.at(name).disk_bytes);
  for (const std::string& path : sizes_.at(name).skipped)
    scanned_.add_skipped_files(to_utf8(volume.data().name() + "/" + path));
  return clones_.at(name).match(scan);
}

Result<TreeClone::Match> MomentStage::scan_all(const std::vector<Volume>& all, Extent extent) {
  const MonoTime began = clock_.now();
  auto match = TreeClone::Match::kSameContent;
  scanned_.Clear();
  unconfirmed_.clear();
  for (const Volume& volume : all) {
    STEPPE_TRY(const TreeScan scan, scan_volume(volume, extent));
    STEPPE_TRY(const TreeClone::Match its, note_scan(volume.described, scan));
    match = std::min(match, its);
  }

  if (unconfirmed_.empty()) listing_time_ = clock_.now() - began;
  return match;
}

Result<TreeClone::Match> MomentStage::survey_volume(const schema::MomentVolume& volume, const kernel::Beneath& moment) {
  STEPPE_TRY(const kernel::Beneath source, open_source(volume.data()));
  if (is_on_encrypted_disk(source) && !is_on_encrypted_disk(moment)) {
    return Error(Code::kUnsupported, std::format("{} is on an encrypted disk, and {}, where it would be cloned, is not",
                                                 volume_title(volume.data()), directory_));
  }

  if (!moment.stat(volume.directory()).ok()) clones_.erase(volume.directory());
  clones_.try_emplace(volume.directory(), clock_);
  STEPPE_TRY(TreeScan scan, scan_tree(source).wrap(volume_title(volume.data())));

  const bool is_of_host = volume.data().kind() != model::kNamedVolume && volume.host_volume().empty();
  if (is_of_host && request_.max_bytes() != 0 && scan.disk_bytes > request_.max_bytes()) {
    return Error(Code::kDenied,
                 std::format("{} has more than {} MiB, so its job must say whether it is saved: set meta steppe_backup "
                             "and steppe_standby to \"on\" or \"off\"",
                             volume_title(volume.data()), request_.max_bytes() >> 20));
  }

  STEPPE_TRY(const TreeClone::Match match, note_scan(volume, scan));
  surveyed_[volume.directory()] = std::move(scan);
  return match;
}

// The first scan of a moment, which decides what is left out.
Result<TreeClone::Match> MomentStage::survey(const schema::MomentRequest& request) {
  STEPPE_TRY(const kernel::Beneath moment, kernel::Beneath::at(directory_));
  request_ = request;
  request_.clear_volumes();
  left_out_.clear();
  scanned_.Clear();
  unconfirmed_.clear();

  const MonoTime began = clock_.now();
  auto match = TreeClone::Match::kSameContent;
  for (schema::MomentVolume volume : request.volumes()) {
    volume.set_directory(moment_directory_name(volume.data()));
    const Result<TreeClone::Match> its = survey_volume(volume, moment);
    if (its.ok()) {
      match = std::min(match, *its);
      *request_.add_volumes() = std::move(volume);
      continue;
    }

    const bool is_the_last = std::ssize(left_out_) + 1 == request.volumes_size();
    if (!is_fault_of_volume(its.error()) || is_the_last) return its.error();
    schema::LeftOutVolume& part = left_out_.emplace_back();
    *part.mutable_data() = volume.data();
    part.set_error(to_utf8(its.error().message()));
  }

  listing_time_ = clock_.now() - began;
  const auto why = [](const schema::LeftOutVolume& part) { return part.error(); };
  if (sealed_ && !std::ranges::equal(sealed_->left_out(), left_out_, {}, why, why)) sealed_.reset();
  return match;
}

// A pause lists the files twice, and needs its other half for cloning.
bool MomentStage::needs_watch(const Volume& volume) const {
  if (!may_watch_ || !stamps_mapped_writes(volume.source)) return false;
  if (watching_ == Watching::kAlways) return true;
  return sizes_.at(volume.described.directory()).files > kManyFiles &&
         4 * listing_time_ > Duration(request_.max_pause());
}

Result<TreeClone::Update> MomentStage::clone_volume(const Volume& volume, Writers writers, const CloneLimits& limits) {
  const std::string& name = volume.described.directory();
  TreeClone& clone = clones_.at(name);
  const bool begins_watch = writers == Writers::kRunning && !watches_.contains(name) && needs_watch(volume);
  auto surveyed = surveyed_.extract(name);
  const auto scan = [&](const kernel::Beneath& source) -> Result<TreeScan> {
    if (surveyed) return std::move(surveyed.mapped());
    return begins_watch ? watches_[name].begin(source) : scan_volume(volume, Extent::kChanges);
  };
  STEPPE_TRY(const TreeClone::Update update, clone.update(volume.source, volume.target, writers, limits, scan));

  if (begins_watch) {
    for (const std::string& path : clone.unsettled_paths()) watches_.at(name).note_path(path);
  }
  return update;
}

Result<MomentStage::Round> MomentStage::clone_all(const std::vector<Volume>& all, Writers writers,
                                                  const CloneLimits& limits) {
  const MonoTime began = clock_.now();
  std::optional<schema::MomentManifest> sealed = std::exchange(sealed_, std::nullopt);  // An error may follow a change.
  CloneLimits attentive = limits;
  attentive.may_go_on = [&] {
    for (auto& [name, watch] : watches_) watch.keep_up();
    return limits.may_go_on();
  };

  Round round;
  for (const Volume& volume : all) {
    Result<TreeClone::Update> update = clone_volume(volume, writers, attentive);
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

bool MomentStage::is_settled() const {
  return std::ranges::all_of(clones_, [](const auto& entry) { return entry.second.is_settled(); });
}

Error MomentStage::pause_too_long(Duration limit) const {
  return {
      Code::kTimeout,
      std::format("the copy would pause the job for more than {}. Allow more by meta steppe_standby_pause{}",
                  format_duration(limit),
                  uses_reflinks() ? "" : ", or put the volumes and the agent's data on one XFS or Btrfs file system")};
}

Result<MomentStage::Next> MomentStage::prepare(const schema::MomentRequest& request, const CloneLimits& limits) {
  stop_watching();
  may_watch_ = misses_ < kMaxMisses;
  if (!may_watch_) misses_ = 0;

  Result<Next> next = survey_and_clone(request, limits);
  surveyed_.clear();
  if (!next.ok() || *next == Next::kSeal) stop_watching();
  return next;
}

Result<MomentStage::Next> MomentStage::survey_and_clone(const schema::MomentRequest& request,
                                                        const CloneLimits& limits) {
  STEPPE_TRY(const TreeClone::Match match, survey(request));
  STEPPE_TRY_VOID(arrange_directories());
  if (match == TreeClone::Match::kSameContent) return Next::kSeal;

  // A watch must begin with a scan of its own.
  STEPPE_TRY(const std::vector<Volume> all, open_volumes());
  if (std::ranges::any_of(all, [this](const Volume& one) { return needs_watch(one); })) surveyed_.clear();
  return clone_in_rounds(all, limits);
}

Result<MomentStage::Next> MomentStage::clone_in_rounds(const std::vector<Volume>& all, const CloneLimits& limits) {
  const Duration limit(request_.max_pause());
  const CloneLimits unpaced{.keep_free = limits.keep_free, .may_go_on = limits.may_go_on, .pace = nullptr};
  Duration shortest = Duration::max();
  for (int round = 0; round < kMaxRoundsBeforePause; ++round) {
    // A watch that begins anew leaves out what has been cloned and has settled since.
    std::erase_if(watches_, [&](const auto& entry) {
      return entry.second.is_lost() || (round <= kLastRoundToNarrowWatch && entry.second.files_in_scope() > kManyFiles);
    });

    // The first round has the bulk. The later ones must be as quick as the pause, whose length they foretell.
    const Duration listed_before = surveyed_.empty() ? Duration() : listing_time_;
    STEPPE_TRY(Round done, clone_all(all, Writers::kRunning, round == 0 ? limits : unpaced));
    done.took += listed_before;
    shortest = std::min(shortest, done.took - done.flushing);

    // No scan can prove a moment while a stamp is unsettled. A watch needs the scan to measure its scope.
    auto match = TreeClone::Match::kDiffers;
    if (is_settled() || !watches_.empty()) {
      STEPPE_TRY(match, scan_all(all, Extent::kChanges));
    }
    if (match == TreeClone::Match::kSameContent && !unconfirmed_.empty()) {
      STEPPE_TRY(match, scan_all(all, Extent::kEverything));
    }
    if (match == TreeClone::Match::kSameContent) return Next::kSeal;

    // What is written during a round is left for the next, so the rounds get shorter.
    if (done.took <= limit / 4 || (round > 0 && done.took <= limit / 2)) break;
  }

  if (shortest > 2 * limit) return pause_too_long(limit);
  return Next::kPauseAndFinish;
}

// Returns whether all were found. With more descriptors than files, it is quicker to look at the files.
bool MomentStage::note_open_files(const FindOpenFiles& find_open) {
  size_t files = 0;
  for (const auto& [name, watch] : watches_) files += watch.files_at_start();
  if (watches_.empty() || !find_open) return false;

  const OpenFiles found = find_open(std::max(files, kManyFiles));
  for (auto& [name, watch] : watches_) {
    for (const uint64_t inode : found.inodes) watch.note_inode(inode);
  }
  return found.complete;
}

Result<> MomentStage::finish(MonoTime until, CloneLimits limits, const FindOpenFiles& find_open) {
  limits.pace = nullptr;
  limits.may_go_on = [this, until]() -> Result<> {
    return clock_.now() < until ? Result<>() : Error(Code::kTimeout, "the pause is over");
  };
  if (!note_open_files(find_open)) {
    for (auto& [name, watch] : watches_) watch.give_up();
  }

  STEPPE_TRY(const std::vector<Volume> all, open_volumes());
  STEPPE_TRY_VOID(clone_all(all, Writers::kStopped, limits));
  STEPPE_TRY(const TreeClone::Match match, scan_all(all, Extent::kChanges));
  STEPPE_TRY_VOID(limits.may_go_on());
  return match == TreeClone::Match::kDiffers ? Result<>(volume_changed()) : Result<>();
}

// The writers run again, so files may differ from their clones. The watch must know of each that does.
Result<> MomentStage::confirm(const FindOpenFiles& find_open) {
  if (unconfirmed_.empty()) return {};

  STEPPE_TRY(const std::vector<Volume> all, open_volumes());
  for (const Volume& volume : all) {
    const std::string& name = volume.described.directory();
    if (!unconfirmed_.contains(name)) continue;
    ChangeWatch& watch = watches_.at(name);
    STEPPE_TRY(const TreeScan scan, watch.scan_everything(volume.source));

    // This brings the scope up to date. A write that is under way has moved its stamp, and has no event yet.
    note_open_files(find_open);
    STEPPE_TRY_VOID(watch.scan_changes(volume.source));

    for (const std::string& path : clones_.at(name).differences(scan)) {
      if (watch.scope().covers(path)) continue;
      ++misses_;
      return {Code::kUnavailable,
              std::format("{}: {} has changed without a change event", volume_title(volume.described.data()), path)};
    }
  }

  misses_ = 0;
  unconfirmed_.clear();
  return {};
}

Result<schema::MomentManifest> MomentStage::seal(schema::MomentManifest fresh) {
  STEPPE_ASSERT(unconfirmed_.empty());
  if (sealed_) return *sealed_;

  STEPPE_TRY(const std::vector<Volume> all, open_volumes());
  *fresh.mutable_instance() = request_.instance();
  *fresh.mutable_volumes() = scanned_.volumes();
  *fresh.mutable_skipped_files() = scanned_.skipped_files();
  fresh.mutable_left_out()->Assign(left_out_.begin(), left_out_.end());
  fresh.set_disk_bytes(scanned_.disk_bytes());
  fresh.set_encrypted(std::ranges::any_of(all, [](const Volume& one) { return is_on_encrypted_disk(one.source); }));

  STEPPE_TRY(const kernel::Beneath moment, kernel::Beneath::at(directory_));
  STEPPE_TRY_VOID(write_manifest(moment, fresh));
  sealed_ = fresh;
  return fresh;
}

}  // namespace steppe::volumes
