#pragma once

#include <functional>
#include <map>
#include <set>

#include "agent/schema/backup_repositories.pb.h"
#include "agent/server/snapshots/snapshot_store.h"

namespace steppe::server {

// What one run of restic may do in one repository of the target. It is the only way from restic to the target, so these
// rules hold whatever a node sends:
//
//   rights   reads  writes                                                 removes
//   kRead    all    nothing                                                nothing
//   kAppend  all    packs, indexes, locks, and one snapshot, which waits   its own locks
//   kAddKey  all    the same, and keys                                     its own locks
//   kOwn     all    all                                                    all
//
// An object's name must be the SHA-256 of its content, so no write can change what is stored. The snapshot of kAppend
// reaches the target only by publish(), so a backup that has failed or is incomplete never becomes the latest.
// Loop thread.
class RepositoryAccess {
 public:
  enum class Rights : uint8_t { kRead, kAppend, kAddKey, kOwn };
  using OpenStore = std::function<Result<std::unique_ptr<SnapshotStore>>(io::Deadline)>;

  RepositoryAccess(OpenStore open, std::string path, Rights rights)
      : open_(std::move(open)), path_(std::move(path)), rights_(rights) {}

  // A step may be repeated. kDenied: the rights do not cover it.
  io::Task<Result<schema::BackupObjectReply>> handle(schema::BackupObjectRequest step, io::Deadline deadline);

  // Stores the snapshot that waits, and returns its id.
  io::Task<Result<std::string>> publish(io::Deadline deadline);
  // Refuses further steps, and removes the locks that the run has left.
  io::Task<Result<>> close(io::Deadline deadline);

  // Lets the run remove the locks that it has written through an earlier leader.
  void inherit_locks() { inherits_locks_ = true; }

  // Renames the file "config" to restic::kSupersededConfig, or back. Steps find it under either name.
  io::Task<Result<>> mark_superseded(io::Deadline deadline);
  io::Task<Result<>> unmark_superseded(io::Deadline deadline);

  const std::string& path() const { return path_; }
  uint64_t read_bytes() const { return read_bytes_; }
  bool last_step_failed = false;  // of a node, which then waits and repeats it

 private:
  using Step = schema::BackupObjectRequest;

  Result<std::string> file_of(const Step& step) const;
  io::Task<Result<schema::BackupObjectReply>> list(SnapshotStore& store, const Step& step) const;
  io::Task<Result<>> check_is_new(SnapshotStore& store, std::string written) const;
  io::Task<Result<>> write(SnapshotStore& store, const Step& step, std::string file);
  io::Task<Result<>> rename(std::string from, std::string to, io::Deadline deadline);

  const OpenStore open_;
  const std::string path_;
  const Rights rights_;
  bool closed_ = false, inherits_locks_ = false;
  uint64_t read_bytes_ = 0;
  std::map<std::string, std::string> uploads_;  // the pieces so far, by file
  std::set<std::string> locks_;  // the files that the run has written and not removed
  std::string snapshot_id_, snapshot_;
};

}  // namespace steppe::server
