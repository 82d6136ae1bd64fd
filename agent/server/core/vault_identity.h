#pragma once

#include <map>
#include <string>
#include <vector>

#include "init/base/clock.h"

namespace steppe::server {

// The identity of a task that has a vault block and no identity "vault_default" of its own.
struct VaultIdentity {
  std::vector<std::string> audience = {"vault.io"};
  Duration ttl = std::chrono::hours(1);
  std::map<std::string, std::string, std::less<>> extra_claims;
};

}  // namespace steppe::server
