#pragma once

#include "agent/endpoint/dispatcher.h"

namespace steppe::agent {

// Registers Compose.Convert. It works on the thread pool, while it holds `parsing`. Both outlive the dispatcher's calls.
void serve_compose(io::Loop& loop, io::Permits& parsing, endpoint::Dispatcher& dispatcher);

}  // namespace steppe::agent
