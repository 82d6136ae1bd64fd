// The node's host_network blocks, and the network modes that it offers.
#include <format>

#include "agent/client/fingerprint/fingerprint.h"
#include "agent/schema/node.pb.h"
#include "init/base/or_default.h"
#include "init/sys/kernel/ip_prefix.h"

namespace steppe::client {
namespace {

bool belongs(const NodeConfig::HostNetwork& network, const device::Interface& interface,
             const device::InterfaceAddress& address) {
  if (!interface.up || address.link_local || (!network.interface.empty() && network.interface != interface.name))
    return false;
  if (network.cidr.empty()) return !network.interface.empty();
  return or_default(kernel::IpPrefix::parse(network.cidr)).contains(or_default(kernel::IpAddress::parse(address.text)));
}

schema::NodeNetworkResource& network_of(schema::NodeResources& resources, const std::string& device) {
  for (schema::NodeNetworkResource& network : *resources.mutable_node_networks()) {
    if (network.device() == device) return network;
  }
  schema::NodeNetworkResource& added = *resources.add_node_networks();
  added.set_mode("host");
  added.set_device(device);
  added.set_speed(1000);
  return added;
}

}  // namespace

void fingerprint_host_networks(const NodeConfig& config, const MachineView& machine, schema::Node& node) {
  schema::NodeResources& resources = *node.mutable_node_resources();
  // A block of that name says which addresses the default network has.
  if (config.host_networks.contains("default")) {
    for (schema::NodeNetworkResource& network : *resources.mutable_node_networks()) network.clear_addresses();
  }
  for (const auto& [name, network] : config.host_networks) {
    schema::ClientHostNetworkConfig& shown = (*node.mutable_host_networks())[name];
    shown.set_name(name);
    shown.set_cidr(network.cidr);
    shown.set_interface(network.interface);
    shown.set_reserved_ports(network.reserved_ports);
    for (const device::Interface& interface : machine.interfaces) {
      for (const device::InterfaceAddress& address : interface.addresses) {
        if (!belongs(network, interface, address)) continue;
        schema::NodeNetworkAddress& one = *network_of(resources, interface.name).add_addresses();
        one.set_family(address.ipv6 ? "ipv6" : "ipv4");
        one.set_alias(name);
        one.set_address(address.text);
        one.set_reserved_ports(network.reserved_ports);
      }
    }
  }
  for (const std::string& mode : config.network_modes) resources.add_node_networks()->set_mode(mode);
}

}  // namespace steppe::client
