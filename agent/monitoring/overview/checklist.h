#pragma once

#include <string>
#include <vector>

#include "agent/schema/log.pb.h"
#include "agent/schema/overview.pb.h"
#include "agent/server/membership/autopilot.h"
#include "agent/state/snapshot.h"

// What a cluster still lacks to be safe. An item is done once it is seen to work, not when it is set up. Pure.
namespace steppe::overview {

schema::ChecklistReply checklist_of(const state::Snapshot& snapshot, const std::vector<server::MemberHealth>& members,
                                    WallTime now);

// Returns the write that dismisses an item or takes that back. kInvalid says what a request must have.
Result<schema::ItemWrite> dismissal_write(const schema::ChecklistRequest& request);

}  // namespace steppe::overview
