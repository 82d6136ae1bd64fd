#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "agent/raft/log.h"
#include "agent/server/core/servers.h"
#include "agent/server/server.h"
#include "agent/telemetry/registry.h"
#include "init/base/rng.h"
#include "init/io/disk.h"
#include "init/io/loop.h"

namespace steppe::server {

// A server whose agent is stopped, and whose cluster has lost its quorum for good. It can become a cluster of its own, with
// all that its disk has: others then join that.
//
//   on disk                                            a start then
//   as it was                                          is a member of the old cluster
//   identity: another cluster's id, "recovering"       is refused: the recovery must be done to its end
//   a snapshot behind the log's end, this member alone the same
//   identity: no longer "recovering"                   is the new cluster
//
// The cluster has an id of its own, so nobody of the old one is listened to. Those that come back meet it, see that it took
// the place of theirs, put what they have aside, and join it as new servers (Replica::yields). Not thread-safe.
class StoppedServer {
 public:
  // Reads all that is there; errors say what is wrong with it. What is handed in outlives the server. The directories are
  // locked by the caller.
  static io::Task<Result<std::unique_ptr<StoppedServer>>> open(io::Loop& loop, Rng& rng, io::Directory& directory,
                                                               io::Directory& raft_directory);
  ~StoppedServer();
  io::Task<void> close();  // needed once

  const ServerIdentity& identity() const { return identity_; }
  state::Snapshot snapshot() { return server_.store().snapshot(); }
  raft::Index last_index() const { return last_.index; }
  raft::Term last_term() const { return last_.term; }
  // Entries at the end of which this server never heard that they are committed: they count, as nobody can tell.
  uint64_t uncertain() const { return uncertain_; }

  // May be repeated after an error, also by the next program.
  io::Task<Result<>> recover();

 private:
  StoppedServer(io::Loop& loop, Rng& rng, io::Directory& directory, io::Directory& raft_directory);
  io::Task<Result<>> read_log();
  io::Task<Result<>> restore(raft::SnapshotPoint point);
  Result<> replay(const raft::Saved& saved);
  Result<> drop_other_servers();
  io::Task<Result<>> write_state();

  io::Loop& loop_;
  Rng& rng_;
  io::Directory& directory_;
  io::Directory& raft_directory_;
  telemetry::Registry metrics_;
  Server server_;
  ServerIdentity identity_;
  raft::SnapshotPoint last_;
  raft::Term term_ = 0;  // the newest that this server knows
  uint64_t uncertain_ = 0;
};

}  // namespace steppe::server
