#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "agent/schema/standby.pb.h"
#include "agent/volumes/moment/change_watch.h"
#include "agent/volumes/moment/open_files.h"
#include "agent/volumes/moment/tree_clone.h"

// Keeps a directory with one moment of several volumes, such as a power cut would leave:
//
//   prepare()  clones beside the writers until little is left. If nothing was written meanwhile, that is the moment
//   finish()   otherwise, with the writers paused: clones the rest, and checks that no stamp has moved meanwhile
//   confirm()  after the pause: checks the files that finish() has not looked at
//   seal()     writes the manifest, which gets a new id only if a file has changed
//
// finish() looks at all files, unless listing them would not fit the pause. Of a volume with many files it then looks
// only at the scope of a ChangeWatch, with the files that the writers have open and those whose stamps have not settled.
// That can miss a write (decision 0330). It looks at all files again if the watch is lost or the open files are unknown.
//
// The directory is a moment only between seal() and the next prepare(). The calls block. One thread at a time.
namespace steppe::volumes {

class MomentStage {
 public:
  enum class Next : uint8_t { kSeal, kPauseAndFinish };
  enum class Watching : uint8_t { kIfNeeded, kAlways };
  using FindOpenFiles = std::function<OpenFiles(size_t max_descriptors)>;  // of the writers
  static constexpr size_t kManyFiles = 2000;

  // `clock` outlives this.
  MomentStage(const Clock& clock, std::string directory, Watching watching = Watching::kIfNeeded)
      : clock_(clock), directory_(std::move(directory)), watching_(watching) {}

  // Each volume of the request has its real path. The codes are those of HomeCopies::take().
  // If the request allows that, a volume that cannot be copied is left out, for as long as another remains.
  Result<Next> prepare(const schema::MomentRequest& request, const CloneLimits& limits);
  // kTimeout at `until`. kExists: something has written although it should be paused.
  Result<> finish(MonoTime until, CloneLimits limits, const FindOpenFiles& find_open = {});
  // Follows a finish() that has succeeded. kUnavailable: a file has changed unnoticed, so this is no moment.
  Result<> confirm(const FindOpenFiles& find_open);
  // Gives the kernel's watches back. Unless confirm() has succeeded, the next call is prepare().
  void stop_watching() { watches_.clear(); }
  // `fresh` has the id, the node and the time for a moment that differs from the last.
  Result<schema::MomentManifest> seal(schema::MomentManifest fresh);

  // Says why a pause of `limit` is not enough, and what would help.
  Error pause_too_long(Duration limit) const;

 private:
  struct Volume {
    schema::MomentVolume described;
    kernel::Beneath source, target;
  };
  struct Round {
    Duration took = {}, flushing = {};
  };
  struct Size {
    uint64_t files = 0, disk_bytes = 0;
    std::vector<std::string> skipped = {};
  };
  enum class Extent : uint8_t { kChanges, kEverything };

  Result<std::vector<Volume>> open_volumes() const;
  Result<> arrange_directories();
  Result<TreeClone::Match> survey(const schema::MomentRequest& request);
  Result<TreeClone::Match> survey_volume(const schema::MomentVolume& volume, const kernel::Beneath& moment);
  Result<TreeClone::Match> note_scan(const schema::MomentVolume& volume, const TreeScan& scan);
  Result<Round> clone_all(const std::vector<Volume>& all, Writers writers, const CloneLimits& limits);
  Result<TreeClone::Update> clone_volume(const Volume& volume, Writers writers, const CloneLimits& limits);
  Result<Next> survey_and_clone(const schema::MomentRequest& request, const CloneLimits& limits);
  Result<Next> clone_in_rounds(const std::vector<Volume>& all, const CloneLimits& limits);
  Result<TreeScan> scan_volume(const Volume& volume, Extent extent);
  Result<TreeClone::Match> scan_all(const std::vector<Volume>& all, Extent extent);
  bool note_open_files(const FindOpenFiles& find_open);
  bool needs_watch(const Volume& volume) const;
  bool uses_reflinks() const;
  bool is_settled() const;

  const Clock& clock_;
  const std::string directory_;
  const Watching watching_;
  schema::MomentRequest request_;  // without the volumes that are left out
  std::vector<schema::LeftOutVolume> left_out_;
  schema::MomentManifest scanned_;  // the volumes and sizes of the last scan
  std::map<std::string, TreeClone> clones_;  // by the volume's directory
  std::map<std::string, ChangeWatch> watches_;  // likewise
  std::map<std::string, Size> sizes_;  // likewise, as of the last scan of everything
  std::map<std::string, TreeScan> surveyed_;  // likewise: the first scans, which the first round takes over
  std::set<std::string> unconfirmed_;  // likewise: the last scan has left files out
  Duration listing_time_{};  // of the last scan of all files
  int misses_ = 0;  // how often in a row confirm() has failed
  bool may_watch_ = true;
  std::optional<schema::MomentManifest> sealed_;  // absent once a file has changed
};

}  // namespace steppe::volumes
