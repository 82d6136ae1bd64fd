#pragma once

#include <string_view>

#include "agent/state/snapshot.h"
#include "init/base/result.h"

// A node is below the floor while its agent is older than model::kPreviousRelease. It keeps its tasks, gets their
// replacements (agent/scheduler/floor/floor_rule.h) and takes a rollout. Nothing else is asked of it. Any thread.
namespace steppe::state {

inline constexpr const char* kAgentVersionAttribute = "steppe.version";

bool is_below_floor(const NodeView& node);

// kUnsupported for a node below the floor, with the cause and the cure. An unknown id passes.
Result<> check_floor(const Snapshot& snapshot, std::string_view node_id);

}  // namespace steppe::state
