#pragma once

#include <string>
#include <string_view>

#include "agent/schema/services.pb.h"
#include "agent/server/core/servers.h"

// The agents as services, as Nomad and Consul list themselves. Pure.
namespace steppe::server {

inline constexpr std::string_view kAgentSetPrefix = "agent/", kServerSetPrefix = "agent/server/";

// "nomad-client". `node` is the node's own set.
schema::ServiceSet services_of_client(const schema::ServiceSet& node, const std::string& http_address);
// "nomad" for each of its ports, and "consul". `node` is null unless its agent is a client too.
schema::ServiceSet services_of_server(const ServerInfo& server, const schema::ServiceSet* node);

}  // namespace steppe::server
