#pragma once

#include <optional>

#include "agent/volumes/sets/data_set.h"

// What would be lost of a data set if its home never came back. Pure, and for any thread.
//
// A loss is the span of time whose writes are missing. It is an upper bound: the servers do not see single writes.
namespace steppe::volumes {

struct DataLoss {
  std::optional<Duration> by_failover = {};  // absent without a whole copy of this home, on another node that is up
  std::optional<Duration> by_restore = {};  // absent without a backup of the present data

  // Absent: everything would be lost.
  std::optional<Duration> least() const;
};

DataLoss data_loss(const state::Snapshot& snapshot, const DataSet& set, WallTime now);

// Enters a renewal of the set's lease into its row.
void note_renewal(const DataSet& set, WallTime now, schema::Standby& row);

// If the servers have stopped all its allocations at its home, returns when the last writer of any job, or the last
// import, ended.
std::optional<WallTime> stopped_at(const state::Snapshot& snapshot, const DataSet& set);

// If a backup has replaced its data since its standby copy was made, returns when. That copy would undo the restore.
std::optional<WallTime> restored_after_copy(const DataSet& set);

// Tells whether the copy's node has files of a former home, which a failover replaces only if the owner says so.
bool meets_former_home(const DataSet& set);

// kDenied says why its copy must not be started unasked: it is partial or too old, or the stop was planned.
Result<> check_loss_is_agreed(const state::Snapshot& snapshot, const DataSet& set, WallTime now);

// "nothing", "up to 4m10s of writes" or "everything"
std::string describe_loss(std::optional<Duration> loss);

}  // namespace steppe::volumes
