#include "agent/services/catalog/consul/objects.h"

#include <arpa/inet.h>

#include "agent/services/catalog/node_checks.h"
#include "init/io/host_address.h"

namespace steppe::consul {
namespace {

using catalog::Endpoint;

// The tags that Consul gives to an IP address by itself.
std::vector<std::string> tags_of_address(const std::string& address) {
  in6_addr bytes{};
  if (::inet_pton(AF_INET, address.c_str(), &bytes) == 1) return {"lan_ipv4", "wan_ipv4"};
  if (::inet_pton(AF_INET6, address.c_str(), &bytes) == 1) return {"lan_ipv6", "wan_ipv6"};
  return {};
}

schema::ConsulCheck check_of(const schema::CheckState& check, const schema::ServiceSet& set) {
  schema::ConsulCheck out;
  out.set_node(set.node_name());
  out.set_check_id(check.id());
  out.set_name(check.name());
  out.set_status(check.status());
  out.set_notes(check.notes());
  out.set_output(check.output());
  out.set_type(check.type());
  out.set_create_index(set.create_index());
  out.set_modify_index(set.modify_index());
  return out;
}

}  // namespace

schema::ConsulNode node_of(const schema::ServiceSet& set) {
  schema::ConsulNode out;
  out.set_id(set.node_id());
  out.set_node(set.node_name());
  out.set_address(set.node_address());
  out.set_datacenter(set.datacenter());
  for (const char* kind : {"lan", "wan"}) (*out.mutable_tagged_addresses())[kind] = set.node_address();
  for (const std::string& tag : tags_of_address(set.node_address()))
    (*out.mutable_tagged_addresses())[tag] = set.node_address();
  out.set_create_index(set.create_index());
  out.set_modify_index(set.modify_index());
  return out;
}

schema::ConsulAddress tagged_address_of(const schema::ServiceInstance& service, const std::string& tag) {
  schema::ConsulAddress out;
  out.set_address(service.tagged_addresses().at(tag));
  out.set_port(service.port());

  if (const auto port = service.tagged_ports().find(tag); port != service.tagged_ports().end()) {
    out.set_port(port->second);
  } else if (const auto parts = io::HostAddress::parse(out.address(), static_cast<uint16_t>(out.port())); parts.ok()) {
    out.set_address(parts->host);
    out.set_port(parts->port);
  }
  return out;
}

schema::ConsulService service_of(const Endpoint& endpoint) {
  const schema::ServiceInstance& service = *endpoint.service;
  schema::ConsulService out;
  out.set_id(service.id());
  out.set_service(service.name());
  *out.mutable_tags() = service.tags();
  out.set_address(service.address());

  auto& tagged = *out.mutable_tagged_addresses();
  for (const std::string& tag : tags_of_address(service.address())) {
    tagged[tag].set_address(service.address());
    tagged[tag].set_port(service.port());
  }
  for (const auto& [tag, address] : service.tagged_addresses()) tagged[tag] = tagged_address_of(service, tag);

  *out.mutable_meta() = service.meta();
  out.set_port(service.port());
  out.mutable_weights()->set_passing(service.passing_weight());
  out.mutable_weights()->set_warning(service.warning_weight());
  out.set_enable_tag_override(service.enable_tag_override());
  if (service.connect_service() == service.name()) {
    out.mutable_connect()->set_native(true);
  } else if (!service.connect_service().empty()) {
    out.set_kind("connect-proxy");
    out.mutable_proxy()->set_destination_service_name(service.connect_service());
  }
  out.set_create_index(endpoint.set->create_index());
  out.set_modify_index(endpoint.set->modify_index());
  return out;
}

schema::ConsulCatalogEntry catalog_entry_of(const Endpoint& endpoint, schema::ConsulNode node) {
  const schema::ConsulService service = service_of(endpoint);
  schema::ConsulCatalogEntry out;
  out.mutable_node_meta()->swap(*node.mutable_meta());
  *out.mutable_node() = std::move(node);

  out.set_service_id(service.id());
  out.set_service_name(service.service());
  *out.mutable_service_tags() = service.tags();
  out.set_service_address(service.address());
  *out.mutable_service_tagged_addresses() = service.tagged_addresses();
  *out.mutable_service_weights() = service.weights();
  *out.mutable_service_meta() = service.meta();
  out.set_service_port(service.port());
  out.set_service_enable_tag_override(service.enable_tag_override());
  out.set_service_kind(service.kind());
  if (service.has_proxy()) *out.mutable_service_proxy() = service.proxy();
  if (service.has_connect()) *out.mutable_service_connect() = service.connect();
  return out;
}

std::vector<schema::ConsulCheck> checks_of_node(const schema::ServiceSet& node) {
  // Only nodes that are alive are in the catalogue.
  schema::CheckState alive;
  alive.set_id(std::string(catalog::kNodeHealthCheck));
  alive.set_name("Serf Health Status");
  alive.set_status(std::string(catalog::kPassing));
  alive.set_output("The node is ready");

  std::vector<schema::ConsulCheck> out = {check_of(alive, node)};
  for (const schema::CheckState& check : node.node_checks()) {
    if (check.service_id().empty()) out.push_back(check_of(check, node));
  }
  return out;
}

std::vector<schema::ConsulCheck> checks_of_service(const Endpoint& endpoint, const schema::ServiceSet& node) {
  const schema::ServiceInstance& service = *endpoint.service;
  std::vector<schema::ConsulCheck> out;
  for (const schema::CheckState& check : service.checks()) {
    if (!check.inherited()) out.push_back(check_of(check, *endpoint.set));
  }
  for (const schema::CheckState& check : node.node_checks()) {
    if (check.service_id() == service.id()) out.push_back(check_of(check, *endpoint.set));
  }

  for (schema::ConsulCheck& check : out) {
    check.set_service_id(service.id());
    check.set_service_name(service.name());
    *check.mutable_service_tags() = service.tags();
  }
  return out;
}

}  // namespace steppe::consul
