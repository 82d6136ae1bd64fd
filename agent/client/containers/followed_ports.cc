// ContainerHost::follow_ports().
#include "agent/client/containers/container_host.h"
#include "agent/client/containers/network_specs.h"
#include "agent/client/network/networks.h"
#include "agent/schema/alloc.pb.h"

namespace steppe::client {

io::Task<void> ContainerHost::follow_ports(const std::string& alloc_id, const schema::AllocatedResources& resources) {
  std::map<uint16_t, kernel::IpAddress> addresses;
  const auto add = [&](const std::string& ip, int64_t port) {
    if (const auto address = kernel::IpAddress::parse(ip); address.ok())
      addresses.emplace(static_cast<uint16_t>(port), *address);
  };
  for (const schema::AllocatedPortMapping& port : resources.shared().ports()) add(port.host_ip(), port.value());

  std::vector<std::string> ids{alloc_id};
  for (const auto& [name, task] : resources.tasks()) {
    ids.push_back(container_network_id(alloc_id, name));
    for (const schema::NetworkResource& network : task.networks()) {
      for (const schema::Port& port : network.reserved_ports()) add(network.ip(), port.value());
      for (const schema::Port& port : network.dynamic_ports()) add(network.ip(), port.value());
    }
  }
  return move_ports(std::move(ids), std::move(addresses));
}

io::Task<void> ContainerHost::move_ports(std::vector<std::string> ids,
                                         std::map<uint16_t, kernel::IpAddress> addresses) {
  for (const std::string& id : ids) {
    const Result<> moved = co_await networks_->move_ports(id, addresses);
    if (!moved.ok()) logger_.warn("ports have not followed the node's address", {{"id", id}, {"error", moved.error()}});
  }
}

}  // namespace steppe::client
