#pragma once

#include <string>
#include <vector>

#include "agent/state/store.h"
#include "init/base/clock.h"

namespace steppe::server {

struct ExpiringCertificate {
  std::string agent;  // its name
  std::string node_id;  // empty: a server without a client
  WallTime since, expires;
  bool issued = false;  // by the cluster, which should have renewed it; otherwise the operator supplied it
};

// The certificates of present nodes and servers that end soon, or have ended.
std::vector<ExpiringCertificate> expiring_certificates(const state::Snapshot& snapshot, WallTime now);

}  // namespace steppe::server
