#pragma once

#include <vector>

#include "agent/server/core/core.h"

namespace steppe::server {

// Stores evaluations in their order, in as many log entries as they need: a system job that finds thousands of nodes full
// leaves one for each. Gives the last entry's outcome. After a failure the first ones may be stored. One that is too large
// by itself keeps only the numbers of why nothing was placed, and waits for any class of nodes.
io::Task<endpoint::Outcome<state::Outcome>> store_evals(Core& core, std::vector<schema::Evaluation> evals,
                                                        Proposer::Patience patience = Proposer::Patience::kWait);

// Has the scheduler replace the allocations, as `alloc stop` does. The caller holds their snapshot.
io::Task<endpoint::Outcome<>> replace_allocs(Core& core, std::vector<state::AllocView> allocs);

// About the encoded size of what the evaluation holds for each group of its job, without measuring it.
size_t bytes_of_groups(const schema::Evaluation& eval);

}  // namespace steppe::server
