#include "agent/client/floating/address_ports.h"

#include <netinet/in.h>

#include <format>
#include <set>

#include "agent/client/containers/network_specs.h"
#include "agent/model/floating/floating_address.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/job.pb.h"
#include "init/base/or_default.h"

namespace steppe::floating {
namespace {

kernel::IpAddress host_address_of(const schema::AllocatedPortMapping& port) {
  return or_default(kernel::IpAddress::parse(port.host_ip()));
}

bool names_host_network(const schema::Allocation& alloc, const std::string& label) {
  const schema::NetworkResource* block = client::group_network_block(alloc);
  if (block == nullptr) return false;

  for (const auto* ports : {&block->reserved_ports(), &block->dynamic_ports()}) {
    for (const schema::Port& port : *ports) {
      if (port.label() == label) return !port.host_network().empty() && port.host_network() != "default";
    }
  }
  return false;
}

// Two host networks may give out the same number, so a port is known by its address too.
bool is_confined(const schema::Allocation& alloc, const network::PortMap& map, const LocalNetwork& network) {
  for (const schema::AllocatedPortMapping& port : alloc.allocated_resources().shared().ports()) {
    const kernel::IpAddress host = host_address_of(port);
    const bool is_same = port.value() == map.port && (map.host.size == 0 || map.host == host);
    if (is_same && names_host_network(alloc, port.label()) && !network.subnet.contains(host)) return true;
  }
  return map.is_local;
}

void add_mapped(const network::Attachment& attachment, const network::PortMap& map, const LocalNetwork& network,
                AddressPorts& out) {
  const bool is_ipv4 = network.own.size == 4;
  const kernel::IpAddress& to = is_ipv4 ? attachment.ipv4 : attachment.ipv6;
  const uint16_t port = map.floating_port != 0 ? map.floating_port : map.port;
  if (to.size == 0) {
    out.problem = std::format("port {} leads to a network without IPv{}", port, is_ipv4 ? 4 : 6);
    return;
  }

  for (const uint8_t protocol : {IPPROTO_TCP, IPPROTO_UDP}) {
    if (map.carries(protocol)) out.forwards.push_back({protocol, port, to, map.to, attachment.spec.id});
  }
}

}  // namespace

AddressPorts ports_of(const schema::Allocation& alloc, const std::vector<const network::Attachment*>& attachments,
                      const LocalNetwork& network) {
  AddressPorts out;
  std::set<uint16_t> mapped;
  for (const network::Attachment* attachment : attachments) {
    if (!attachment->spec.id.starts_with(alloc.id())) continue;

    for (const network::PortMap& map : attachment->spec.ports) {
      mapped.insert(map.port);
      if (!is_confined(alloc, map, network)) add_mapped(*attachment, map, network, out);
    }
  }

  const schema::NetworkResource* block = client::group_network_block(alloc);
  if (block != nullptr && !block->mode().empty() && block->mode() != "host") return out;

  for (const schema::AllocatedPortMapping& port : alloc.allocated_resources().shared().ports()) {
    const auto number = static_cast<uint16_t>(port.value());
    const kernel::IpAddress host = host_address_of(port);
    if (mapped.contains(number) || is_confined(alloc, {host, number}, network)) continue;

    const bool is_reachable = host.size == network.own.size && model::may_float(host);
    for (const uint8_t protocol : {IPPROTO_TCP, IPPROTO_UDP})
      out.forwards.push_back({protocol, number, is_reachable ? host : network.own, number, ""});
  }
  return out;
}

}  // namespace steppe::floating
