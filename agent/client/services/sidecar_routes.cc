#include "agent/client/services/sidecar_routes.h"

#include <algorithm>
#include <format>

#include "agent/client/context/task_group.h"
#include "agent/model/connect.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/job.pb.h"
#include "agent/services/catalog/connect.h"
#include "init/base/or_default.h"
#include "init/base/text.h"
#include "init/io/stream.h"

namespace steppe::client {
namespace {

constexpr Duration kSidecarCheckInterval = std::chrono::seconds(10);
constexpr int64_t kUsualOutboundPort = 15001;

// Inside the group's network namespace.
Result<int64_t> inner_port(const schema::Allocation& alloc, const std::string& label) {
  for (const auto& port : alloc.allocated_resources().shared().ports()) {
    if (port.label() == label) return port.to() > 0 ? port.to() : port.value();
  }
  const int64_t number = parse_int(label).value_or(0);
  if (number < 1 || number > 65535) return {Code::kInvalid, std::format("there is no port \"{}\"", label)};
  return number;
}

Result<std::string> ip_and_port(std::string_view key, const std::string& ip, int64_t port) {
  std::string text =
      io::Address{.ip = ip.empty() || ip == "localhost" ? "127.0.0.1" : ip, .port = static_cast<uint16_t>(port)}.text();
  if (!io::Address::parse(text).ok()) return {Code::kInvalid, std::format("{} \"{}\" is no IP address", key, ip)};
  return text;
}

// On the family of addresses that the port is offered with.
Result<std::string> outer_listener(const schema::Allocation& alloc, const std::string& label) {
  STEPPE_TRY(const int64_t port, inner_port(alloc, label));
  const auto& ports = alloc.allocated_resources().shared().ports();
  const bool ipv6 =
      std::ranges::any_of(ports, [&](const auto& one) { return one.label() == label && one.host_ip().contains(':'); });
  return std::format("{}:{}", ipv6 ? "[::]" : "0.0.0.0", port);
}

// As in Consul's API, the node's own datacenter stands for the region.
void add_instances(const catalog::Catalog& catalog, const std::string& datacenter, schema::SidecarUpstream& upstream) {
  const bool anywhere = upstream.datacenter().empty() || upstream.datacenter() == datacenter;
  for (const catalog::Endpoint& endpoint : catalog::connect_endpoints(catalog, upstream.service())) {
    const std::string_view status = endpoint.status();
    if (status == catalog::kCritical || (!anywhere && endpoint.set->datacenter() != upstream.datacenter())) continue;

    const schema::ServiceInstance& instance = *endpoint.service;
    schema::SidecarEndpoint& out = *upstream.add_endpoints();
    out.set_address(io::Address{.ip = endpoint.address(), .port = static_cast<uint16_t>(instance.port())}.text());
    out.set_weight(status == catalog::kPassing ? instance.passing_weight() : instance.warning_weight());
  }
}

// A denied one is listed so that the sidecar can name it.
void add_virtual_upstreams(const catalog::Catalog& catalog, schema::SidecarRoutes& routes) {
  for (const auto& [service, instances] : catalog.mesh_services()) {
    schema::SidecarUpstream& upstream = *routes.add_virtual_upstreams();
    upstream.set_service(service);
    upstream.set_listen(catalog::virtual_address(service));
    upstream.set_denied(!catalog::allows_connection(catalog.intentions, routes.service(), service));
    if (!upstream.denied()) add_instances(catalog, "", upstream);
  }
}

}  // namespace

Result<schema::SidecarRoutes> sidecar_ports(const schema::Allocation& alloc, const schema::Service& service,
                                            const TaskEnv& env) {
  const schema::ConsulProxy& proxy = service.connect().sidecar_service().proxy();
  const std::string local = env.replace(proxy.local_service_address());
  schema::SidecarRoutes out;
  out.set_service(to_utf8(env.replace(service.name())));
  STEPPE_TRY(*out.mutable_listen(), outer_listener(alloc, model::sidecar_port_label(service)));
  int64_t port = proxy.local_service_port();
  if (port == 0 && !service.port_label().empty()) {
    STEPPE_TRY(port, inner_port(alloc, env.replace(service.port_label())));
  }
  if (port != 0) {
    STEPPE_TRY(*out.mutable_local(), ip_and_port("local_service_address", local, port));
  }
  for (const schema::ConsulUpstream& wanted : proxy.upstreams()) {
    schema::SidecarUpstream& upstream = *out.add_upstreams();
    upstream.set_service(to_utf8(env.replace(wanted.destination_name())));
    upstream.set_datacenter(to_utf8(env.replace(wanted.datacenter())));
    STEPPE_TRY(*upstream.mutable_listen(),
               ip_and_port("local_bind_address", env.replace(wanted.local_bind_address()), wanted.local_bind_port()));
  }
  for (const schema::ConsulExposePath& wanted : proxy.expose().paths()) {
    schema::SidecarExposedPath& exposed = *out.add_exposed();
    exposed.set_path(to_utf8(env.replace(wanted.path())));
    STEPPE_TRY(*exposed.mutable_listen(), outer_listener(alloc, wanted.listener_port()));
    STEPPE_TRY(*exposed.mutable_local(), ip_and_port("local_service_address", local,
                                                     wanted.local_path_port() > 0 ? wanted.local_path_port() : port));
  }
  if (const auto given = proxy.config().find("envoy_prometheus_bind_addr"); given != proxy.config().end()) {
    STEPPE_TRY(const io::Address at, io::Address::parse(env.replace(given->second.text())).wrap(given->first));
    out.set_metrics(at.text());
  }
  if (const int64_t given = proxy.transparent_proxy().outbound_port(); proxy.has_transparent_proxy())
    out.set_outbound(std::format("127.0.0.1:{}", given == 0 ? kUsualOutboundPort : given));
  return out;
}

Result<network::Interception> sidecar_interception(const schema::Allocation& alloc, const schema::Service& service,
                                                   const schema::SidecarRoutes& routes) {
  const schema::ConsulTransparentProxy& wanted = service.connect().sidecar_service().proxy().transparent_proxy();
  const auto port_of = [](const std::string& listener) { return or_default(io::Address::parse(listener)).port; };
  network::Interception rules{.inbound_port = port_of(routes.listen()), .outbound_port = port_of(routes.outbound())};
  STEPPE_TRY(rules.destinations, kernel::IpPrefix::parse(catalog::kVirtualNetwork));

  // As in Nomad, a static port is meant for callers outside the mesh.
  std::vector<std::string> open(wanted.exclude_inbound_ports().begin(), wanted.exclude_inbound_ports().end());
  for (const schema::NetworkResource& network : group_of(alloc)->networks())
    std::ranges::transform(network.reserved_ports(), std::back_inserter(open), &schema::Port::label);
  for (const std::string& label : open) {
    STEPPE_TRY(rules.open_ports.emplace_back(), inner_port(alloc, label));
  }
  for (const schema::SidecarExposedPath& exposed : routes.exposed())
    rules.open_ports.push_back(port_of(exposed.listen()));
  if (!routes.metrics().empty()) rules.open_ports.push_back(port_of(routes.metrics()));

  rules.excluded_ports.assign(wanted.exclude_outbound_ports().begin(), wanted.exclude_outbound_ports().end());
  for (const std::string& network : wanted.exclude_outbound_cidrs()) {
    STEPPE_TRY(rules.excluded_networks.emplace_back(), kernel::IpPrefix::parse(network));
  }

  std::vector<std::string> users(wanted.exclude_uids().begin(), wanted.exclude_uids().end());
  if (!wanted.uid().empty()) users.push_back(wanted.uid());
  for (const std::string& user : users) {
    STEPPE_TRY(rules.excluded_users.emplace_back(), parse_uint(user));
  }
  return rules;
}

void add_catalog(const catalog::Catalog& catalog, const std::string& datacenter, schema::SidecarRoutes& routes) {
  for (schema::SidecarUpstream& upstream : *routes.mutable_upstreams()) add_instances(catalog, datacenter, upstream);
  if (!routes.outbound().empty()) add_virtual_upstreams(catalog, routes);

  routes.set_authority_id(catalog.intentions.authority_id());
  for (const auto& [source, allowed] : catalog::sources_of(catalog.intentions, routes.service())) {
    if (source == "*") routes.set_other_sources(allowed);
    else (*routes.mutable_sources())[source] = allowed;
  }
}

uint64_t routes_index(const catalog::Catalog& catalog, const schema::SidecarRoutes& routes) {
  uint64_t index = std::max<uint64_t>(catalog.intentions_index(), 1);
  if (!routes.outbound().empty()) index = std::max(index, catalog.mesh_index());
  for (const schema::SidecarUpstream& upstream : routes.upstreams())
    index = std::max(index, catalog::connect_index(catalog, upstream.service()));
  return index;
}

schema::Service sidecar_service(const schema::Service& service) {
  const schema::ConsulSidecarService& wanted = service.connect().sidecar_service();
  schema::Service out;
  out.set_name(std::format("{}{}", service.name(), model::kSidecarSuffix));
  out.set_provider(service.provider());
  out.set_port_label(model::sidecar_port_label(service));
  *out.mutable_tags() = wanted.tags().empty() ? service.tags() : wanted.tags();
  *out.mutable_meta() = wanted.meta().empty() ? service.meta() : wanted.meta();
  if (wanted.tags().empty()) *out.mutable_canary_tags() = service.canary_tags();
  if (wanted.meta().empty()) *out.mutable_canary_meta() = service.canary_meta();
  if (service.has_weights()) *out.mutable_weights() = service.weights();
  if (wanted.disable_default_tcp_check()) return out;
  schema::ServiceCheck& check = *out.add_checks();
  check.set_name("Connect Sidecar Listening");
  check.set_type("tcp");
  check.set_interval(kSidecarCheckInterval.count());
  return out;
}

}  // namespace steppe::client
