#pragma once

#include <string>
#include <vector>

#include "agent/schema/standby.pb.h"
#include "agent/server/standby/standby_link.h"

// Starts an instance on the complete copy that a node has. The field `failover` of its row in tables::kStandbys records
// the progress, so that any leader goes on with it:
//
//   step  effect                                                   why in this order
//   1     the row says "running": claims and leases are refused    no task starts while files change
//   2     the allocations are stopped, or their leases run out     the data has one writer
//   3     dynamic volumes are created, and the node installs       until here the old home is untouched
//   4     that node becomes the home, and the copy is used up      the old node keeps its files, as an older copy
//   5     allocations that waited meanwhile are placed anew, and the row says "complete"
//
// If step 2 or 3 fails for good, the row says "failed" and why, and the instance goes on at its old home.
//
// An automatic failover of an instance that may overlap stops nothing at the old home, and releases the copy there. The
// scheduler places the successor beside an allocation that still runs, and the duty stops that one later.
namespace steppe::server {

// The writes that begin a failover, of which the caller sets node_id, and replace or automatic. They end the set's
// running moves, and the last is the instance's row. That need not exist, or name that copy. 400: another failover
// runs. Pure.
endpoint::Outcome<DataDuty::Writes> begin_failover(const state::Snapshot& snapshot,
                                                   const schema::InstanceName& instance, schema::Failover failover,
                                                   Rng& rng, WallTime now);

// Takes the next steps of the running failover in `standby`. After an error it is called again. `since_renewal` is
// the least time that has passed since the instance's lease was renewed. Loop thread.
io::Task<endpoint::Outcome<>> advance_failover(VolumeContext& context, schema::Standby standby, Duration since_renewal,
                                               std::stop_token stop);

// Stores homes_taken_back() of the instance's set. Loop thread.
StandbyLink::Done take_home_back(VolumeContext& context, schema::InstanceName instance);
// Stops these allocations of the instance's job, as `alloc stop` does. Loop thread.
StandbyLink::Done stop_relieved(VolumeContext& context, schema::InstanceName instance, std::vector<AllocId> allocs);

}  // namespace steppe::server
