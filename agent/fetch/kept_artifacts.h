#pragma once

#include <map>
#include <optional>
#include <string>

#include "agent/fetch/artifact_note.h"
#include "agent/fetch/artifact_plan.h"
#include "agent/fetch/partial_downloads.h"

namespace steppe::client {

// The artifacts that a node has downloaded, in ".artifacts" of its directory of allocations:
//
//   KEY                    the file as it came. KEY stands for the namespace, and for the checksum or else the request
//   KEY.note               its ArtifactNote; its time is that of the last use
//   KEY.INSTANCE.VERSION   an empty file: this version of an instance uses it
//   KEY.fault              the note of a download whose content was of no use to one version of one instance
//
// Nothing is synced, because a file is checked against its digest at each use. All calls block. Thread-safe.
class KeptArtifact {
 public:
  // Requires a request with an `instance`.
  KeptArtifact(std::string alloc_dir, const ArtifactPlan& plan, const ArtifactFetcher::Request& request);

  const std::string& key() const { return key_; }

  struct Found {
    kernel::Fd file = {};
    std::string note = {}, fault_note = {};  // encoded; each may be empty
  };
  Found find(WallTime now) const;

  // Takes the file out of `download` if the note says so, and remembers a fault. Together the files take at most a
  // tenth of the disk.
  Result<> keep(const ArtifactNote& note, const PartialDownload& download) const;
  void note_use() const;

  // Maps each instance that the node runs to its last version that has worked, if that is known.
  using Instances = std::map<std::string, std::optional<uint64_t>, std::less<>>;
  // Removes the files that neither that version nor a later one uses: after a week, or while more than `threshold`
  // percent of the disk are in use. On a disk that is nearly full it removes all.
  static Result<> collect(const std::string& alloc_dir, const Instances& instances, double threshold, WallTime now);

 private:
  std::string alloc_dir_, key_, fault_name_, use_name_;
};

}  // namespace steppe::client
