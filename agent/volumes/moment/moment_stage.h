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
// Of a volume with many files, finish() looks only at the scope of a ChangeWatch, with the files that the writers have
// open and those whose stamps have not settled. It looks at all files if the watch is lost or the open files are unknown.
//
// The directory is a moment only between seal() and the next prepare(). The calls block. One thread at a time.
namespace steppe::volumes {

class MomentStage {
 public:
  enum class Next : uint8_t { kSeal, kPauseAndFinish };
  using FindOpenFiles = std::function<OpenFiles(size_t max_descriptors)>;  // of the writers
  static constexpr size_t kManyFiles = 2000;

  // `clock` outlives this. Volumes with more than `many_files` are watched.
  MomentStage(const Clock& clock, std::string directory, size_t many_files = kManyFiles)
      : clock_(clock), directory_(std::move(directory)), many_files_(many_files) {}

  // Each volume of the request has its real path. The codes are those of HomeCopies::take().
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
  };
  enum class Extent : uint8_t { kChanges, kEverything };

  Result<std::vector<Volume>> open_volumes() const;
  Result<> arrange_directories();
  Result<Round> clone_all(const std::vector<Volume>& all, Writers writers, const CloneLimits& limits);
  Result<TreeClone::Update> clone_volume(const Volume& volume, Writers writers, const CloneLimits& limits);
  Result<Next> clone_in_rounds(const std::vector<Volume>& all, const CloneLimits& limits);
  Result<TreeScan> scan_volume(const Volume& volume, Extent extent);
  Result<TreeClone::Match> scan_all(const std::vector<Volume>& all, Extent extent);
  bool note_open_files(const FindOpenFiles& find_open);
  bool uses_reflinks() const;

  const Clock& clock_;
  const std::string directory_;
  const size_t many_files_;
  schema::MomentRequest request_;
  schema::MomentManifest scanned_;  // the volumes and sizes of the last scan
  std::map<std::string, TreeClone> clones_;  // by the volume's directory
  std::map<std::string, ChangeWatch> watches_;  // likewise
  std::map<std::string, Size> sizes_;  // likewise, as of the last scan of everything
  std::set<std::string> unconfirmed_;  // likewise: the last scan has left files out
  int misses_ = 0;  // how often in a row confirm() has failed
  bool may_watch_ = true;
  std::optional<schema::MomentManifest> sealed_;  // absent once a file has changed
};

}  // namespace steppe::volumes
