#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>

#include "agent/state/snapshot.h"

// What a node below the floor (agent/state/floor/node_floor.h) is given. Another version of a job may need what its agent
// lacks, so only a change that is made in place reaches it.
//
//   the instance                             on that node
//   has run there with the same tasks        is placed
//   has its home there, and no allocation    is placed, since nothing says any more which version it ran
//   has changed, and still runs              goes on until it has a place elsewhere, or the node is upgraded
//   has changed, and was interrupted         comes back in the version that it had
//   is new                                   is refused
namespace steppe::scheduler {

// The key under which a failed placement counts these nodes.
inline constexpr const char* kBelowFloor = "the node's agent is too old for new work";

// The names of the allocations that nodes below the floor may get, by ordinal.
using Replacements = std::map<uint32_t, std::set<std::string, std::less<>>>;
Replacements replacements_below_floor(const state::Snapshot& snapshot, const schema::Job& job, const std::string& group,
                                      const std::function<bool(uint32_t ordinal)>& is_below_floor);

// Whether the allocation was lost, drained or stopped by hand, although its job wants it to run.
bool was_interrupted(const schema::Allocation& alloc);

}  // namespace steppe::scheduler
