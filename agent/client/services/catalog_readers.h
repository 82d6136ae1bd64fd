#pragma once

#include <functional>

#include "agent/client/services/service_settings.h"
#include "agent/client/templates/catalog_reader.h"
#include "agent/schema/consul.pb.h"
#include "agent/services/catalog/node_copy.h"

// How templates read the catalogue. The services of the `nomad` provider always come from the node's copy.
namespace steppe::client {

// All references outlive the reader.
struct CatalogReaderParts {
  io::Loop& loop;
  endpoint::Caller& servers;
  catalog::NodeCopy& copy;
  const ServiceSettings& settings;
  std::function<schema::ConsulNode()> self;
  std::function<io::Task<Result<>>()> vouch_for_servers;  // see ServiceHost
};

// The catalogue from the node's copy, and keys from the servers. A template may read the whole catalogue.
std::unique_ptr<CatalogReader> make_built_in_reader(CatalogReaderParts parts);
// Both from a real Consul, with the agent's token.
std::unique_ptr<CatalogReader> make_consul_reader(CatalogReaderParts parts, providers::HttpPeer& consul);

// The request of Consul's HTTP API that answers it. Pure.
http::Request consul_request(const KeyRead& read);
http::Request consul_request(const CatalogQuery& query);

}  // namespace steppe::client
