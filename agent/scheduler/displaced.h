#pragma once

#include <set>
#include <span>
#include <string>

#include "agent/scheduler/reconcile.h"

namespace steppe::scheduler {

// The names of the instances whose latest allocation was lost, migrated or preempted. Canaries do not count.
std::set<std::string> displaced_instances(std::span<const JobAlloc> allocs);

}  // namespace steppe::scheduler
