#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "agent/server/core/core.h"

// Why a node is ineligible. Nomad's model has one flag; beside it a row says who holds it down, for as long as that is
// anybody but an operator. The flag is raised when the last of them lets go, so that none undoes what another did.
//
//   operator   `node drain`, `node eligibility -disable`, until `-enable`
//   rollout    from its drain until the node runs a good image
//   fault      a rollout lost the node, until an operator enables it
//   profile    a new machine lacks a profile with `before_jobs`, until it has it or an operator enables the node
//
// Row and flag are two entries of the log. Core::holds keeps others from coming between them, and their order is such
// that a leader who dies in between leaves the node ineligible with a row that says why.
namespace steppe::server {

// The id of the rollout that holds the node; empty: none.
std::string holding_rollout(const state::Snapshot& snapshot, const NodeId& node);
// "operator", "rollout", "fault", "profile".
// Empty where an operator alone keeps work away, as in Nomad, or nobody does.
std::vector<std::string> ineligible_for(const state::Snapshot& snapshot, const state::NodeView& node);

// Such a drain is the operator's and may never end, so it can be cancelled also while a rollout holds the node.
bool drain_waits_for_data(const state::Snapshot& snapshot, const NodeId& node);

enum class OperatorWish : uint8_t { kKeepAway, kEndDrain, kLetIn };
// Before an operator's change of drain or eligibility is proposed, with Core::holds taken. False: it is noted, and nothing
// is to be proposed, as a rollout goes on holding the node. 409 when it would only undo what a rollout needs.
io::Task<endpoint::Outcome<bool>> note_operator(Core& core, NodeId node, OperatorWish wish);

// Drains the node for a rollout, but for `staying` (agent/scheduler/leaving/leaving.h). An operator's drain is left to end first.
// `deadline`: 0 for none.
io::Task<endpoint::Outcome<>> hold_node(Core& core, NodeId node, std::string rollout_id, Duration deadline,
                                        std::vector<AllocId> staying);
// What stayed on the node is drained or lost like any other allocation from now on.
io::Task<endpoint::Outcome<>> end_stay(Core& core, NodeId node);
// Ends the rollout's hold, its drain and a fault. Fine where there is none. A wait for profiles goes on.
io::Task<endpoint::Outcome<>> release_node(Core& core, NodeId node);
// Turns the rollout's hold into a fault.
io::Task<endpoint::Outcome<>> fault_node(Core& core, NodeId node);

// Call it before a node's first registration. If the node has to wait for profiles, it is made ineligible.
io::Task<endpoint::Outcome<>> hold_for_profiles(Core& core, NodeId id, schema::Node& node);
bool awaits_profiles(const state::Snapshot& snapshot, const NodeId& node);
// Does nothing for a node that does not wait.
io::Task<endpoint::Outcome<>> end_wait_for_profiles(Core& core, NodeId node);

}  // namespace steppe::server
