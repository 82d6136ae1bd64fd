#pragma once

#include "agent/endpoint/dispatcher.h"
#include "agent/server/core/core.h"

namespace steppe::ingress {

// Answers Ingress.Relays and Ingress.Relay on any server, also without a leader. All three outlive the calls.
void serve_relays(server::Core& core, endpoint::Caller& nodes, endpoint::Dispatcher& dispatcher);

}  // namespace steppe::ingress
