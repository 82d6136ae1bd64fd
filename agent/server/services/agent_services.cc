#include "agent/server/services/agent_services.h"

#include <format>

#include "agent/services/catalog/node_checks.h"
#include "init/base/or_default.h"
#include "init/io/host_address.h"

namespace steppe::server {
namespace {

constexpr uint16_t kUsualHttpPort = 4646, kUsualRpcPort = 4647;

schema::ServiceSet agent_set(std::string id, const schema::ServiceSet& node) {
  schema::ServiceSet out;
  out.set_id(std::move(id));
  out.set_of_agent(true);
  out.set_namespace_("default");
  out.set_node_id(node.node_id());
  out.set_node_name(node.node_name());
  out.set_node_address(node.node_address());
  out.set_datacenter(node.datacenter());
  out.set_create_index(node.create_index());
  out.set_modify_index(node.modify_index());
  return out;
}

void add_agent_service(const std::string& name, const std::string& tag, const io::HostAddress& at,
                       schema::ServiceSet& set) {
  schema::ServiceInstance& service = *set.add_services();
  service.set_id(tag.empty() ? name : std::format("_steppe-agent-{}-{}-{}", set.node_name(), name, tag));
  service.set_name(name);
  service.set_provider("consul");
  if (!tag.empty()) service.add_tags(tag);
  if (at.host != "0.0.0.0" && at.host != "::") service.set_address(at.host);
  service.set_port(at.port);
  service.set_passing_weight(1);
  service.set_warning_weight(1);
}

}  // namespace

schema::ServiceSet services_of_client(const schema::ServiceSet& node, const std::string& http_address) {
  schema::ServiceSet out = agent_set(std::format("{}{}", kAgentSetPrefix, node.node_id()), node);
  add_agent_service("nomad-client", "http", or_default(io::HostAddress::parse(http_address, kUsualHttpPort)), out);
  catalog::inherit_checks(node, out);
  return out;
}

schema::ServiceSet services_of_server(const ServerInfo& server, const schema::ServiceSet* node) {
  const io::HostAddress rpc = or_default(io::HostAddress::parse(server.rpc_address, kUsualRpcPort));
  // Older servers do not name their API. By default it is on the port before.
  const io::HostAddress http = server.http_address.empty()
                                   ? io::HostAddress{rpc.host, static_cast<uint16_t>(rpc.port - 1)}
                                   : or_default(io::HostAddress::parse(server.http_address, kUsualHttpPort));

  schema::ServiceSet alone;
  alone.set_node_id(server.id);
  alone.set_node_name(server.name);
  alone.set_node_address(rpc.host);
  alone.set_datacenter(server.datacenter);
  const schema::ServiceSet& host = node == nullptr ? alone : *node;

  schema::ServiceSet out = agent_set(std::format("{}{}", kServerSetPrefix, server.id), host);
  add_agent_service("nomad", "http", http, out);
  add_agent_service("nomad", "rpc", rpc, out);
  add_agent_service("nomad", "serf", {rpc.host, server.serf_port}, out);
  add_agent_service("consul", "", rpc, out);
  catalog::inherit_checks(host, out);
  return out;
}

}  // namespace steppe::server
