#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "agent/schema/standby.pb.h"
#include "agent/volumes/moment/tree_clone.h"

// Keeps a directory with one moment of several volumes, such as a power cut would leave:
//
//   prepare()  clones beside the writers until little is left. If nothing was written meanwhile, that is the moment
//   finish()   otherwise, with the writers paused: clones the rest, and checks that no stamp has moved meanwhile
//   seal()     writes the manifest, which gets a new id only if a file has changed
//
// The directory is a moment only between seal() and the next prepare(). The calls block. One thread at a time.
namespace steppe::volumes {

class MomentStage {
 public:
  enum class Next : uint8_t { kSeal, kPauseAndFinish };

  // `clock` outlives this.
  MomentStage(const Clock& clock, std::string directory) : clock_(clock), directory_(std::move(directory)) {}

  // Each volume of the request has its real path. The codes are those of HomeCopies::take().
  Result<Next> prepare(const schema::MomentRequest& request, const CloneLimits& limits);
  // kTimeout at `until`. kExists: something has written although it should be paused.
  Result<> finish(MonoTime until, CloneLimits limits);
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

  Result<std::vector<Volume>> open_volumes() const;
  Result<> arrange_directories();
  Result<Round> clone_all(const std::vector<Volume>& all, Writers writers, const CloneLimits& limits);
  Result<TreeClone::Match> scan_all(const std::vector<Volume>& all);
  bool uses_reflinks() const;

  const Clock& clock_;
  const std::string directory_;
  schema::MomentRequest request_;
  schema::MomentManifest scanned_;  // the volumes and sizes of the last scan
  std::map<std::string, TreeClone> clones_;  // by the volume's directory
  std::optional<schema::MomentManifest> sealed_;  // absent once a file has changed
};

}  // namespace steppe::volumes
