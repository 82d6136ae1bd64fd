#pragma once

#include "agent/endpoint/dispatcher.h"

namespace steppe::agent {

// Registers GET /v1/acl/rights?namespace=N&path=P, which tells the caller what its own token allows:
//
//   {"Capabilities": [held in N, or everywhere], "Anywhere": [held in some namespace], "Variables": [held for P in N]}
//
// The UI enables its controls by this answer, so it needs no copy of the policy rules.
void serve_rights(io::Loop& loop, endpoint::Dispatcher& dispatcher);

}  // namespace steppe::agent
