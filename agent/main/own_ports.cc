#include "agent/main/own_ports.h"

#include <algorithm>
#include <format>
#include <set>

#include "agent/model/fit.h"
#include "agent/os/netboot/rows.h"
#include "init/base/text.h"

namespace steppe::agent {
namespace {

std::set<uint16_t> ports_of_agent(const Settings& settings) {
  std::set<uint16_t> ports{settings.http_port};

  // A member can be promoted to a server at any time. The ports of DHCP, TFTP and PXE stay free for boot servers.
  if (settings.server || settings.cluster.enabled)
    ports.insert({settings.rpc_port, settings.serf_port, netboot::kDefaultPort});

  // Without ACLs no token goes to the catalogue, which then gives its ports to a job that runs Consul.
  if (settings.acl.enabled && settings.services.catalog != client::ServiceSettings::Catalog::kConsul)
    ports.insert({settings.services.http_port, settings.services.dns_port});

  ports.erase(0);
  return ports;
}

}  // namespace

Result<> protect_own_ports(Settings& settings) {
  std::vector<uint32_t> allowed;
  if (!model::parse_port_ranges(settings.options.allowed_ports, &allowed)) {
    return {Code::kInvalid,
            std::format(R"(client.options: port.allowlist "{}": expected ports and ranges, as in 80,8500-8600)",
                        settings.options.allowed_ports)};
  }

  std::vector<std::string> reserved;
  for (const uint16_t port : ports_of_agent(settings)) {
    if (!std::ranges::contains(allowed, uint32_t{port})) reserved.push_back(std::to_string(port));
  }
  settings.agent_ports = join(reserved, ",");

  if (settings.acl.enabled) settings.network.coverable_ports = std::move(allowed);
  return {};
}

bool is_loopback(const std::string& address) { return address.starts_with("127.") || address == "::1"; }

bool authenticates_api(const Settings& settings) {
  return settings.acl.enabled || !settings.tls.client_authority.empty();
}

bool authenticates_agents(const Settings& settings) {
  return !settings.join.authority.empty() || (settings.acl.enabled && !settings.join.key.empty());
}

std::string exposure_of(const Settings& settings) {
  if (!is_loopback(settings.bind_address) && !authenticates_api(settings)) {
    return std::format(
        "the API of server {} has neither ACLs nor client certificates, so whoever reaches port {} can "
        "read all secrets and run jobs",
        settings.name, settings.http_port);
  }
  if (is_loopback(settings.join.rpc_bind) || authenticates_agents(settings)) return "";

  return std::format("server {} has no TLS between agents and no {}, so whoever reaches port {} can join the cluster",
                     settings.name, settings.acl.enabled ? "`encrypt` key" : "ACLs", settings.rpc_port);
}

}  // namespace steppe::agent
