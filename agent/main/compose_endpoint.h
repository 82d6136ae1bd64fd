#pragma once

#include "agent/endpoint/dispatcher.h"

namespace steppe::agent {

// Registers Compose.Convert and Compose.Open. They work on the thread pool, while they hold `parsing`. The references
// outlive the dispatcher's calls.
void serve_compose(io::Loop& loop, io::Permits& parsing, endpoint::Dispatcher& dispatcher);

}  // namespace steppe::agent
