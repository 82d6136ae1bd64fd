#pragma once

#include <string>
#include <vector>

#include "agent/endpoint/caller.h"

namespace steppe::ingress {

struct LogQuestion {
  std::string node_id, alloc_id;
  std::string pattern;  // RE2
  int64_t limit = 0;
};

// Returns the last lines of the ingress's log that match, the oldest first. None if its node does not answer.
io::Task<std::vector<std::string>> search_ingress_log(io::Loop& loop, endpoint::Caller& nodes, LogQuestion question,
                                                      std::stop_token stop);

}  // namespace steppe::ingress
