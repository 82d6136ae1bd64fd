#include "agent/client/services/sidecar_routes.h"

#include <algorithm>
#include <format>

#include "agent/catalog/connect.h"
#include "agent/model/connect.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/job.pb.h"
#include "init/base/text.h"
#include "init/io/stream.h"

namespace steppe::client {
namespace {

constexpr Duration kSidecarCheckInterval = std::chrono::seconds(10);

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
  return out;
}

void add_catalog(const catalog::Catalog& catalog, const std::string& datacenter, schema::SidecarRoutes& routes) {
  for (schema::SidecarUpstream& upstream : *routes.mutable_upstreams()) {
    // As in Consul's API: the node's own datacenter stands for the region.
    const bool anywhere = upstream.datacenter().empty() || upstream.datacenter() == datacenter;
    for (const catalog::Endpoint& endpoint : catalog::connect_endpoints(catalog, upstream.service())) {
      const std::string_view status = endpoint.status();
      if (status == catalog::kCritical || (!anywhere && endpoint.set->datacenter() != upstream.datacenter())) continue;
      schema::SidecarEndpoint& out = *upstream.add_endpoints();
      out.set_address(
          io::Address{.ip = endpoint.address(), .port = static_cast<uint16_t>(endpoint.service->port())}.text());
      out.set_weight(status == catalog::kPassing ? endpoint.service->passing_weight()
                                                 : endpoint.service->warning_weight());
    }
  }
  for (const auto& [source, allowed] : catalog::sources_of(catalog.intentions, routes.service())) {
    if (source == "*") routes.set_other_sources(allowed);
    else (*routes.mutable_sources())[source] = allowed;
  }
}

uint64_t routes_index(const catalog::Catalog& catalog, const schema::SidecarRoutes& routes) {
  uint64_t index = std::max<uint64_t>(catalog.intentions.index(), 1);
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
