#pragma once

#include <vector>

#include "bench/report/goal.h"

namespace steppe::bench {

// The CPU time of a workload identity, from the node's call to its first use, beside a bare RSA signature.
std::vector<Goal> identity_goals();

}  // namespace steppe::bench
