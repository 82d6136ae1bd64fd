#pragma once

#include <functional>
#include <memory>
#include <string>

#include "agent/endpoint/caller.h"
#include "init/io/stream.h"

namespace steppe::schema {
class IngressRelayRequest;
class Node;
}  // namespace steppe::schema

namespace steppe::client {

class ContainerHost;

inline constexpr Duration kCaddyDialLimit = std::chrono::seconds(3);

struct InstanceConnection {
  std::unique_ptr<endpoint::Stream> relay;  // null for a direct one
  std::unique_ptr<io::Stream> socket;
};

// Connects the ingress's node to instances. Loop thread only.
struct InstanceWays {
  io::Loop& loop;
  endpoint::Caller& servers;
  const ContainerHost* containers;  // null: this node has no network namespaces
  std::string region;
  std::function<const schema::Node&()> node;

  // Connects from Caddy's network, so that the filters of private ports let it pass.
  io::Task<Result<InstanceConnection>> connect_directly(std::string ingress_alloc_id, std::string address,
                                                        std::stop_token stop) const;
  // A failure further on is the error of the first read: kNotFound if the servers have no way to the instance's node.
  io::Task<Result<InstanceConnection>> connect_by_relay(std::string alloc_id, int64_t port, std::stop_token stop) const;

  // Has what proves this node to the servers.
  schema::IngressRelayRequest new_request() const;
  endpoint::CallContext context(io::Deadline deadline) const;
};

}  // namespace steppe::client
