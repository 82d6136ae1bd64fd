#pragma once

#include <string>

#include "agent/cluster/connections/node_proof.h"
#include "agent/endpoint/failure.h"
#include "agent/schema/node.pb.h"
#include "agent/server/core/core.h"
#include "init/io/task.h"

// Which machines may become nodes: `client_introduction` in the server block. A node that the state knows proves itself by
// its secret. Any other one brings a token that `node intro create` made, or was brought in by one before: that is written
// down and outlasts its row, until an operator purges the node.
namespace steppe::server {

// `token` as it came with the registration; empty: none. 403 when the node may not register.
io::Task<endpoint::Outcome<>> admit_node(Core& core, const schema::Node& node, const std::string& token);
// After an operator purged it, the node needs another token.
io::Task<endpoint::Outcome<>> forget_introduction(Core& core, const std::string& node_id);

// A token for a node of this name (empty: any) and pool. The time to live is the configured one when 0, and never above the
// configured limit.
endpoint::Outcome<std::string> introduction_token(Core& core, const std::string& name, const std::string& pool,
                                                  Duration time_to_live);

// What a node that greets a server may prove itself by (connection pool/node_proof.h).
connections::NodeKeys keys_of_node(Core& core, const std::string& node_id, std::string_view introduction);
// For a node whose agent has the key that servers share: it introduces itself.
std::string introduction_by_key(const Secret& key, const std::string& node_id, const std::string& secret_id);
// Whether `token` is such an introduction of this node, by a key that the servers have.
bool brings_key(const Core& core, const schema::Node& node, const std::string& token);
// Whether the token is the servers' key, or a valid introduction of this node.
bool brings_introduction(Core& core, const schema::Node& node, const std::string& token);
// HMAC-SHA-256, hexadecimal.
std::string keyed_digest(const Secret& key, std::string_view text);

}  // namespace steppe::server
