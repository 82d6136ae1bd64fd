#pragma once

#include "agent/endpoint/dispatcher.h"

namespace steppe::client {

class ContainerHost;

// Answers Ingress.Reach. `containers` may be null, and outlives the dispatcher's calls.
void serve_ingress_reach(io::Loop& loop, const ContainerHost* containers, endpoint::Dispatcher& dispatcher);

}  // namespace steppe::client
