#pragma once

#include <functional>
#include <string>
#include <string_view>

#include "init/base/secret.h"

// How a node and the servers of its cluster know each other without certificates: by a secret that both have.
//
//   a node that is                  proves                    which the servers have
//   introduced by a token           the token's signature     as nobody else can sign it
//   registered or introduced once   its own secret            in their state
//
// Neither is ever sent at the greeting: each end shows an HMAC by it over what only this connection has (hello.h), the servers
// only to a node that has shown its own. A token that a stranger in between sees is worth nothing to him.
namespace steppe::connections {

// What a node's own secret is compared by: servers need not keep the secret itself.
Secret node_key(const std::string& secret_id);

struct NodeKeys {
  Secret own;  // node_key(); empty: none
  Secret signature;  // of the introduction; empty: none, or it is no good
};

// A client's side.
struct NodeStanding {
  NodeKeys keys;
  std::string introduction;  // the token up to its signature
  // Talks only to servers that prove themselves: its cluster once said that it takes introduced nodes alone, or the node
  // has a token for one.
  bool insists = false;
};

// A server's side. Nothing set: nodes come in as they are.
struct NodeRule {
  bool nodes_prove = false;
  std::function<NodeKeys(const std::string& node_id, std::string_view introduction)> keys_of;
};

}  // namespace steppe::connections
