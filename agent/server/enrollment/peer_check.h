#pragma once

#include "agent/cluster/connections/hello.h"
#include "agent/server/core/core.h"

namespace steppe::server {

// For any server. Refuses a peer whose certificate names a member that is out, or that has lost the role it claims.
Result<> check_peer(Core& core, const connections::Peer& peer);

}  // namespace steppe::server
