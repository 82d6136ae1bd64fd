#pragma once

#include "agent/endpoint/dispatcher.h"

namespace steppe::agent {

// Registers Ingress.Render, which returns the ingress's job file for the given settings.
void serve_ingress_file(io::Loop& loop, endpoint::Dispatcher& dispatcher);

}  // namespace steppe::agent
