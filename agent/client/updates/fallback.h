#pragma once

#include <set>

#include "agent/client/alloc/alloc_runner.h"

// An edge node without servers goes back from a version that has not become healthy, under auto_revert or if it has its
// own verdict. The allocations that the version has replaced run again, until the servers are heard and decide.
namespace steppe::client {

using AllocRunners = std::map<std::string, std::unique_ptr<AllocRunner>, std::less<>>;

// One that gets no verdict is taken to have worked.
bool has_worked(const AllocRunner& runner);

// Whether the job lets a node do that, and nothing replaces the allocation elsewhere.
bool allows_fallback(const schema::Allocation& alloc);

// Returns the ids of the allocations that must not be collected, since the node may go back to them.
std::set<std::string> fallback_reserves(const AllocRunners& allocs);

// Takes the next step for each unhealthy allocation, and returns the ids of those that run again because of it.
std::vector<std::string> fall_back(const AllocRunners& allocs);

}  // namespace steppe::client
