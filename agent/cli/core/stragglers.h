#pragma once

#include <string>
#include <vector>

#include "agent/schema/rpc.pb.h"

namespace steppe::cli {

// Is an allocation that still runs an earlier version of its job.
struct Straggler {
  std::string alloc_id, node;
  uint64_t version = 0;
  std::string reason = {};  // It is empty while the allocation waits for its turn.
  bool holds_up = false;  // The update waits for its node.
};

std::vector<Straggler> stragglers(const schema::JobAllocationsReply& allocs, uint64_t job_version);

// Counts their nodes, and names the first few that have a reason.
std::string show_stragglers(const std::vector<Straggler>& all, uint64_t job_version);

}  // namespace steppe::cli
