// The `connect` blocks of a group. What only Envoy or Consul Enterprise could do is refused by name.
#include <algorithm>
#include <set>

#include "agent/model/connect.h"
#include "agent/model/quoted.h"
#include "agent/model/validate_parts.h"
#include "agent/schema/job.pb.h"
#include "init/base/text.h"
#include "init/sys/kernel/ip_prefix.h"

namespace steppe::model::parts {
namespace {

constexpr int64_t kLastPort = 65535;

void refuse_if(bool given, std::string_view key, Findings* out) {
  if (given) out->add("{} is not supported: the sidecar is Steppe's own TCP proxy, not Envoy. Remove it", key);
}

// Every protocol is carried as TCP.
void validate_proxy_config(const google::protobuf::Map<std::string, schema::Value>& config, std::string_view block,
                           Findings* out) {
  std::set<std::string> keys;
  for (const auto& [key, value] : config) keys.insert(key);
  for (const std::string& key : keys) {
    const std::string& text = config.at(key).text();
    if (key == "envoy_prometheus_bind_addr" && block == "proxy") {
      out->require(text.contains(':') || text.contains("${"),
                   "proxy > config > envoy_prometheus_bind_addr must be IP:PORT");
    } else {
      const bool carried = key == "protocol" && (text == "tcp" || text == "http" || text == "http2" || text == "grpc");
      refuse_if(!carried, std::format("{} > config > {}", block, key), out);
    }
  }
}

void validate_upstream(const schema::ConsulUpstream& upstream, std::set<std::pair<std::string, int64_t>>* bound,
                       Findings* out) {
  out->require(!upstream.destination_name().empty(), "An upstream needs a destination_name");
  const auto is_other = [](const std::string& text, std::string_view usual) { return !text.empty() && text != usual; };
  refuse_if(is_other(upstream.destination_namespace(), "default"), "upstreams > destination_namespace", out);
  refuse_if(is_other(upstream.destination_partition(), "default"), "upstreams > destination_partition", out);
  refuse_if(is_other(upstream.destination_type(), "service"), "upstreams > destination_type", out);
  refuse_if(is_other(upstream.mesh_gateway().mode(), "none"), "upstreams > mesh_gateway", out);
  refuse_if(!upstream.destination_peer().empty(), "upstreams > destination_peer", out);
  refuse_if(!upstream.local_bind_socket_path().empty(), "upstreams > local_bind_socket_path", out);
  refuse_if(!upstream.local_bind_socket_mode().empty(), "upstreams > local_bind_socket_mode", out);
  validate_proxy_config(upstream.config(), "upstreams", out);
  const std::string address = upstream.local_bind_address().empty() ? "127.0.0.1" : upstream.local_bind_address();
  if (upstream.local_bind_port() < 1 || upstream.local_bind_port() > kLastPort) {
    out->add("Upstream {} needs a local_bind_port from 1 to 65535", go_quoted(upstream.destination_name()));
  } else if (!bound->emplace(address, upstream.local_bind_port()).second) {
    out->add("Upstream {}: another upstream of the group has local_bind_port {}",
             go_quoted(upstream.destination_name()), upstream.local_bind_port());
  }
}

bool has_port_label(const schema::TaskGroup& group, const std::string& label) {
  return std::ranges::any_of(group.networks(), [&](const schema::NetworkResource& network) {
    return std::ranges::contains(network.dynamic_ports(), label, &schema::Port::label) ||
           std::ranges::contains(network.reserved_ports(), label, &schema::Port::label);
  });
}

void validate_transparent(const schema::TaskGroup& group, const schema::ConsulTransparentProxy& proxy, Findings* out) {
  const auto is_port = [](int64_t port) { return port >= 1 && port <= kLastPort; };
  const auto is_user = [](const std::string& text) { return parse_uint(text).value_or(UINT64_MAX) < UINT32_MAX; };

  out->require(std::ranges::count_if(group.services(), &schema::Service::has_connect) == 1,
               "A group with transparent_proxy can have only one service with a connect block");
  out->require(proxy.no_dns() ||
                   std::ranges::all_of(group.networks(), [](const auto& one) { return one.dns().servers().empty(); }),
               "transparent_proxy needs the node's name server: remove network > dns > servers, or set no_dns = true");
  out->require((proxy.outbound_port() == 0 || is_port(proxy.outbound_port())) &&
                   std::ranges::all_of(proxy.exclude_outbound_ports(), is_port),
               "transparent_proxy: outbound_port and exclude_outbound_ports must be from 1 to 65535");
  out->require((proxy.uid().empty() || is_user(proxy.uid())) && std::ranges::all_of(proxy.exclude_uids(), is_user),
               "transparent_proxy: uid and exclude_uids must be numeric user ids");

  for (const std::string& port : proxy.exclude_inbound_ports()) {
    if (!is_port(parse_int(port).value_or(0)) && !has_port_label(group, port))
      out->add("transparent_proxy > exclude_inbound_ports: the group has no port {}", go_quoted(port));
  }
  for (const std::string& network : proxy.exclude_outbound_cidrs()) {
    if (const auto parsed = kernel::IpPrefix::parse(network); !parsed.ok())
      out->add("transparent_proxy > exclude_outbound_cidrs: {}", parsed.error().message());
  }
}

void validate_exposed(const schema::TaskGroup& group, const schema::Service& service, Findings* out) {
  for (const schema::ServiceCheck& check : service.checks()) {
    if (check.expose() && (lower(check.type()) != "http" || check.protocol() == "https"))
      out->add("Check {}: only plain http checks can be exposed", go_quoted(check.name()));
  }
  for (const schema::ConsulExposePath& path : service.connect().sidecar_service().proxy().expose().paths()) {
    refuse_if(!path.protocol().empty() && path.protocol() != "http",
              "expose > path > protocol = " + go_quoted(path.protocol()), out);
    if (!has_port_label(group, path.listener_port()))
      out->add("Exposed path {}: the group has no port {}", go_quoted(path.path()), go_quoted(path.listener_port()));
  }
}

void validate_sidecar(const schema::TaskGroup& group, const schema::Service& service, Findings* out) {
  const std::string mode = group.networks().size() == 1 ? group.networks(0).mode() : "";
  out->require(mode == "bridge" || mode.starts_with("cni/"),
               "A Connect sidecar needs the group's network in bridge mode: add network { mode = \"bridge\" }");
  const schema::ConsulProxy& proxy = service.connect().sidecar_service().proxy();
  out->require(proxy.local_service_port() >= 0 && proxy.local_service_port() <= kLastPort,
               "local_service_port must be from 1 to 65535");
  if (proxy.has_transparent_proxy()) validate_transparent(group, proxy.transparent_proxy(), out);
  validate_proxy_config(proxy.config(), "proxy", out);
  validate_exposed(group, service, out);
  const schema::SidecarTask& task = service.connect().sidecar_task();
  refuse_if(!task.driver().empty(), "sidecar_task > driver", out);
  refuse_if(!task.user().empty(), "sidecar_task > user", out);
  refuse_if(!task.config().empty(), "sidecar_task > config", out);
  refuse_if(!task.env().empty(), "sidecar_task > env", out);
  refuse_if(!task.volume_mounts().empty(), "sidecar_task > volume_mount", out);
  refuse_if(!task.identities().empty(), "sidecar_task > identity", out);
}

}  // namespace

void validate_connect(const schema::TaskGroup& group, Findings* out) {
  std::set<std::pair<std::string, int64_t>> bound;
  for (const schema::Service& service : group.services()) {
    if (!service.has_connect()) continue;
    const schema::ConsulConnect& connect = service.connect();
    Findings inner;
    if (connect.has_gateway()) inner.add("Connect gateways are not supported");
    else
      inner.require(connect.native() != connect.has_sidecar_service(),
                    "A connect block needs either sidecar_service or native = true");
    inner.require(!connect.native() || !connect.has_sidecar_task(),
                  "A native service has no sidecar: remove sidecar_task");
    if (connect.has_sidecar_service()) validate_sidecar(group, service, &inner);
    for (const schema::ConsulUpstream& upstream : connect.sidecar_service().proxy().upstreams())
      validate_upstream(upstream, &bound, &inner);
    out->nest(std::format("Connect of service {} validation failed", service.name()), inner);
  }
  for (const schema::Task& task : group.tasks()) {
    if (task.driver() == kSidecarDriver && service_of_sidecar(group, task) == nullptr)
      out->add("Task {}: the driver \"connect\" runs sidecars only. Give a service connect {{ sidecar_service {{}} }}",
               task.name());
  }
}

}  // namespace steppe::model::parts
