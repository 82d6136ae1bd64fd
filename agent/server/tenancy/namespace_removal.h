#pragma once

#include <string>
#include <vector>

#include "agent/endpoint/caller.h"
#include "agent/server/core/core.h"

// What a namespace has when it is deleted. Work and data keep it from being deleted. Its stopped jobs and its
// bookkeeping end with it, so that a new namespace of the same name inherits nothing. Leader only.
namespace steppe::server {

// These return one reason for each thing that keeps the namespace.
std::vector<std::string> what_keeps_namespace(const state::Snapshot& snapshot, const std::string& name,
                                              const std::string& region);
// Asks the nodes for its named volumes, and goes by the homes of those that do not answer. `nodes` may be null.
io::Task<std::vector<std::string>> what_nodes_keep(Core& core, endpoint::Caller* nodes, std::string name,
                                                   std::stop_token stop);

// Purges its stopped jobs with their allocations, evaluations and deployments, and erases it with the rows that end with
// it. Returns the index of the erasure.
io::Task<endpoint::Outcome<uint64_t>> erase_namespace(Core& core, std::string name);

}  // namespace steppe::server
