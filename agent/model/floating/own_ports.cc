#include "agent/model/floating/own_ports.h"

#include <algorithm>
#include <set>
#include <string>

#include "agent/model/floating/floating_address.h"
#include "agent/model/groups/docker_networks.h"
#include "agent/model/ports/port_labels.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/job.pb.h"

namespace steppe::model {
namespace {

// A port on a loopback address is the node's, and so is one that another group maps for the other protocol.
std::set<std::string> labels_bound_to_node(const schema::Job& job, const schema::TaskGroup& group) {
  std::set<std::string> labels;
  for (const schema::TaskGroup& one : job.task_groups()) {
    for (const PortForward& forward : port_forwards_of(one)) {
      const std::optional<BorrowedPort> borrowed = borrowed_port(job, one, forward.label);
      if (borrowed ? borrowed->lender == group.name() : one.name() == group.name() && !forward.address.empty())
        labels.insert(forward.label);
    }
  }
  return labels;
}

bool leads_into_namespace(const schema::TaskGroup& group, const std::string& label) {
  const std::string& mode = group.networks(0).mode();
  if (!mode.empty() && mode != "host") return true;

  return std::ranges::any_of(group.tasks(), [&](const schema::Task& task) {
    return maps_listed_ports(group, task) && std::ranges::contains(listed_ports(task), label);
  });
}

}  // namespace

std::optional<schema::NetworkResource> network_on_node(const schema::Job& job, const schema::TaskGroup& group) {
  if (group.networks().empty() || floating_address_of(group).empty()) return std::nullopt;
  // Names and routers may still point to the ingress's node.
  if (job.namespace_() == "steppe" && job.id() == "ingress") return std::nullopt;

  const std::set<std::string> bound = labels_bound_to_node(job, group);
  schema::NetworkResource network = group.networks(0);
  network.clear_reserved_ports();
  for (schema::Port port : group.networks(0).reserved_ports()) {
    const bool is_default = port.host_network().empty() || port.host_network() == "default";
    const bool is_own = is_default && !port.ignore_collision() && !bound.contains(port.label()) &&
                        leads_into_namespace(group, port.label());
    if (is_own && port.to() <= 0) port.set_to(port.value());
    if (is_own) port.clear_value();
    *(is_own ? network.add_dynamic_ports() : network.add_reserved_ports()) = std::move(port);
  }

  if (network.reserved_ports_size() == group.networks(0).reserved_ports_size()) return std::nullopt;
  return network;
}

uint16_t static_port_of(const schema::TaskGroup& group, std::string_view label) {
  if (group.networks().empty()) return 0;

  const auto& ports = group.networks(0).reserved_ports();
  const auto found = std::ranges::find(ports, label, &schema::Port::label);
  return found == ports.end() ? 0 : static_cast<uint16_t>(found->value());
}

uint16_t own_number_of(const schema::TaskGroup& group, const schema::AllocatedPortMapping& port) {
  const uint16_t number = static_port_of(group, port.label());
  return number == port.value() || floating_address_of(group).empty() ? 0 : number;
}

}  // namespace steppe::model
