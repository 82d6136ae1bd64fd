#pragma once

#include "agent/endpoint/dispatcher.h"

namespace steppe::client {

class Client;

// NodeIdentity.Get and NodeIdentity.Renew. A node proves itself by a secret that does not expire, not by a signed token:
// its claims are what it registers with, and a renewal registers it again. `client` outlives the dispatcher's use.
void serve_identity(endpoint::Dispatcher& dispatcher, Client& client, std::string region);

}  // namespace steppe::client
