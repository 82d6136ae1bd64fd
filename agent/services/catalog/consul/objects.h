#pragma once

#include <string>

#include "agent/schema/consul.pb.h"
#include "agent/services/catalog/catalog.h"

// The parts of the catalogue as the objects of Consul's API. Pure.
namespace steppe::consul {

// The node that a set is on, without its metadata.
schema::ConsulNode node_of(const schema::ServiceSet& set);
schema::ConsulService service_of(const catalog::Endpoint& endpoint);
schema::ConsulCatalogEntry catalog_entry_of(const catalog::Endpoint& endpoint, schema::ConsulNode node);
// A job writes a tagged address as HOST or HOST:PORT.
schema::ConsulAddress tagged_address_of(const schema::ServiceInstance& service, const std::string& tag);

// `node` is the set of the node itself. For a server that is no client, any of its sets will do.
std::vector<schema::ConsulCheck> checks_of_node(const schema::ServiceSet& node);
std::vector<schema::ConsulCheck> checks_of_service(const catalog::Endpoint& endpoint, const schema::ServiceSet& node);

}  // namespace steppe::consul
