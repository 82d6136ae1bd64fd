#pragma once

#include "agent/server/keyring/members.h"

namespace steppe::server {

// Vouchers from before this time (Unix nanoseconds) admit nobody: they may be those of removed members whose rows are gone.
int64_t voucher_horizon(const state::Snapshot& snapshot);

// Purges the nodes of a removed member. Call it without Core::member_changes.
io::Task<endpoint::Outcome<>> purge_member_nodes(Core& core, schema::ClusterMember member);

// For the leader. Brings the nodes in line with their members, as is needed after a restore, an upgrade or a change of
// leader in mid-step. Then deletes rows that are of no more use:
//
//   a removed member     when its nodes are gone and its certificate has expired, or 1,000 others were removed after it
//   a replaced member    when its nodes are gone
//   a join token         a day after it has expired
//   a refusal            when health shows it no more
io::Task<endpoint::Outcome<>> sweep_members(Core& core);

}  // namespace steppe::server
