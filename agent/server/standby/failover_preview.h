#pragma once

#include "agent/schema/standby.pb.h"
#include "agent/volumes/sets/data_set.h"

namespace steppe::server {

// Adds one set's failover to the reply's Plan, Losses and PlanID. The id changes with the copy, the state of the home and
// the kinds of loss, but not with the time. Pure.
void preview_failover(const state::Snapshot& snapshot, const volumes::DataSet& set, const schema::Failover& failover,
                      WallTime now, schema::StandbyReply& reply);

}  // namespace steppe::server
