#pragma once

#include <functional>
#include <string>

#include "agent/server/snapshots/snapshot_store.h"

namespace steppe::server {

// The state at one moment, as the file that `operator snapshot save` writes.
struct SnapshotContent {
  using Pieces = std::function<std::string()>;  // blocks; empty at the end

  std::string cluster_id;
  uint64_t index = 0;
  std::function<Pieces()> from_start;  // gives the same bytes each time
};

// Returns the file with its size and digests, which the store's put() needs. `content` is read to its end.
io::Task<Result<SnapshotStore::File>> describe_file(const SnapshotStore& store, std::string name,
                                                    http::BodySource content);
http::BodySource pieces_on_pool(io::Loop& loop, const SnapshotContent& content);

// Stores the snapshot as steppe-CLUSTER-TIME-INDEX.snap and reads it back. One that differs is removed.
io::Task<Result<SnapshotStore::File>> save_verified(io::Loop& loop, SnapshotStore& store, SnapshotContent content);

io::Task<Result<size_t>> count_snapshots(SnapshotStore& store, std::string cluster_id);

// Removes the cluster's snapshots but the newest `retain`, of which `latest` is one whatever the clock said.
io::Task<Result<>> remove_old_snapshots(SnapshotStore& store, std::string cluster_id, std::string latest,
                                        size_t retain);

}  // namespace steppe::server
