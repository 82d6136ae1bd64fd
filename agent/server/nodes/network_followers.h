#pragma once

#include <vector>

#include "agent/server/core/core.h"

namespace steppe::schema {
class LogAllocClientUpdate;
}

namespace steppe::server {

// When a job starts on a node, the jobs that share its networks follow it. Returns an evaluation for each that must.
std::vector<schema::Evaluation> evals_of_network_followers(Core& core, const state::Snapshot& snapshot,
                                                           const schema::LogAllocClientUpdate& updates);

}  // namespace steppe::server
