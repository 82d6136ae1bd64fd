#pragma once

#include "agent/endpoint/dispatcher.h"

namespace steppe::client {

class Client;

// Serves ClientHistory.Read and ClientHistory.Resolve on the client's loop. `client` outlives the calls.
void serve_history(endpoint::Dispatcher& dispatcher, Client& client);

}  // namespace steppe::client
