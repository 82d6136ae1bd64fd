#pragma once

#include <vector>

#include "agent/config/load.h"

namespace steppe::config {

// Whether nothing protects the API, and `files` have not asked for that by an address or `acl { enabled = false }`.
// `config` is what they and the flags have made. Such an API listens on loopback.
bool is_api_unguarded_by_omission(const std::vector<File>& files, const AgentConfig& config);

}  // namespace steppe::config
