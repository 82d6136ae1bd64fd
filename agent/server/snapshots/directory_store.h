#pragma once

#include "agent/server/snapshots/snapshot_store.h"
#include "init/io/hang_guard.h"

namespace steppe::server {

// A directory that exists on this server. It is refused if it overlaps `server_dir`, which holds the recovery key.
// It may be a share that hangs: `guard` outlives the store.
std::unique_ptr<SnapshotStore> make_directory_store(io::HangGuard& guard, std::string path, std::string server_dir,
                                                    io::Deadline deadline);

}  // namespace steppe::server
