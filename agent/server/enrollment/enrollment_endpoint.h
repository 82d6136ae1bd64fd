#pragma once

#include "agent/endpoint/dispatcher.h"
#include "agent/server/core/core.h"

namespace steppe::server {

// Adds the methods of the authority, of join tokens and of enrolling. `core` outlives every call.
void serve_enrollment(Core& core, endpoint::Dispatcher& dispatcher);

}  // namespace steppe::server
