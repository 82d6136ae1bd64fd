#include "agent/client/containers/network_specs.h"

#include <algorithm>
#include <format>
#include <map>

#include "agent/client/context/task_group.h"
#include "agent/fetch/registry/reference.h"
#include "agent/model/groups/together.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/job.pb.h"
#include "init/base/or_default.h"
#include "init/base/text.h"

namespace steppe::client {
namespace {

using network::PortMap;

template <class Port>
PortMap port_map_of(const Port& port, const std::string& host_ip) {
  return {or_default(kernel::IpAddress::parse(host_ip)), static_cast<uint16_t>(port.value()),
          static_cast<uint16_t>(port.to() > 0 ? port.to() : port.value())};
}

void add_ports(const schema::NetworkResource& network, std::map<std::string, PortMap>& out) {
  for (const auto* ports : {&network.reserved_ports(), &network.dynamic_ports()}) {
    for (const schema::Port& port : *ports) out.emplace(port.label(), port_map_of(port, network.ip()));
  }
}

std::map<std::string, PortMap> group_ports(const schema::Allocation& alloc) {
  std::map<std::string, PortMap> out;
  const auto& shared = alloc.allocated_resources().shared();
  for (const auto& port : shared.ports()) out.emplace(port.label(), port_map_of(port, port.host_ip()));
  for (const schema::NetworkResource& network : shared.networks()) add_ports(network, out);
  return out;
}

std::string cni_arguments(const schema::Allocation& alloc, const schema::NetworkResource& block) {
  std::map<std::string, std::string> all(block.cni().args().begin(), block.cni().args().end());
  all["NOMAD_ALLOC_ID"] = alloc.id();
  all["NOMAD_GROUP_NAME"] = alloc.task_group();
  all["NOMAD_JOB_ID"] = alloc.job_id();
  all["NOMAD_NAMESPACE"] = alloc.namespace_();
  all["NOMAD_REGION"] = alloc.job().region();
  std::string out = "IgnoreUnknown=true";
  for (const auto& [key, value] : all) {
    // The format has no escapes: such a value would be read as more arguments.
    if ((key + value).find_first_of(";=") == std::string::npos) out += std::format(";{}={}", key, value);
  }
  return out;
}

// The node runs a service's checks, and reaches a port that is given by its number at the group's own address.
void add_checked_ports(const google::protobuf::RepeatedPtrField<schema::Service>& services,
                       std::vector<uint16_t>& ports) {
  for (const schema::Service& service : services) {
    for (const schema::ServiceCheck& check : service.checks()) {
      const uint64_t port =
          parse_uint(check.port_label().empty() ? service.port_label() : check.port_label()).value_or(0);
      if (lower(check.type()) != "script" && port > 0 && port <= UINT16_MAX)
        ports.push_back(static_cast<uint16_t>(port));
    }
  }
}

// A network's id is a digest, so that it is one word whatever the job is called.
network::Membership membership_of(const schema::Allocation& alloc, const schema::TaskGroup& group) {
  const uint64_t instance = model::instance_of_alloc(alloc.job(), alloc.name());
  const auto id_of = [&](const std::string& network) {
    return registry::digest_of(std::format("{}/{}/{}/{}", alloc.namespace_(), instance, network, alloc.job_id()))
        .substr(7, 32);
  };

  network::Membership member{.role = std::format("{}/{}", alloc.namespace_(), alloc.name())};
  for (const std::string& network : model::networks_of(group)) member.networks.push_back(id_of(network));
  for (const model::GroupName& name : model::names_of(group))
    member.names.push_back(id_of(name.network) + "/" + name.name);

  add_checked_ports(group.services(), member.checked_ports);
  for (const schema::Task& task : group.tasks()) add_checked_ports(task.services(), member.checked_ports);
  return member;
}

}  // namespace

const schema::NetworkResource* group_network_block(const schema::Allocation& alloc) {
  const schema::TaskGroup* group = group_of(alloc);
  return group == nullptr || group->networks().empty() ? nullptr : &group->networks(0);
}

std::optional<network::Spec> group_network_spec(const schema::Allocation& alloc, bool any_address) {
  const schema::NetworkResource* block = group_network_block(alloc);
  if (block == nullptr || block->mode().empty() || block->mode() == "host") return std::nullopt;
  network::Spec out{.id = alloc.id(), .tenant = alloc.namespace_()};
  if (block->mode() == "none") return out;
  out.mode = block->mode() == "bridge" ? network::Mode::kGroupBridge : network::Mode::kCni;
  if (out.mode == network::Mode::kCni) {
    out.cni_name = block->mode().substr(block->mode().find('/') + 1);
    out.cni_arguments = cni_arguments(alloc, *block);
  } else if (model::stays_together(alloc.job())) {
    out.member = membership_of(alloc, *group_of(alloc));
  }
  for (auto [label, port] : group_ports(alloc)) {
    if (any_address) port.host = {};
    out.ports.push_back(port);
  }
  return out;
}

std::string container_network_id(const std::string& alloc_id, std::string_view task) {
  return std::format("{}.{}", alloc_id, registry::digest_of(task).substr(7, 16));
}

Result<network::Spec> container_network_spec(const schema::Allocation& alloc, const std::string& task,
                                             const drivers::ContainerConfig& config) {
  network::Spec out{.id = container_network_id(alloc.id(), task), .tenant = alloc.namespace_()};
  if (config.network == drivers::ContainerConfig::Network::kNone) return out;
  out.mode = network::Mode::kContainerBridge;
  std::map<std::string, PortMap> ports;
  if (const auto own = alloc.allocated_resources().tasks().find(task);
      own != alloc.allocated_resources().tasks().end()) {
    for (const schema::NetworkResource& network : own->second.networks()) add_ports(network, ports);
  }
  const std::map<std::string, PortMap> of_group = group_ports(alloc);
  std::vector<std::string> labels = config.ports;
  for (const auto& [label, to] : config.port_map) labels.push_back(label);
  for (const std::string& label : labels) {
    if (const auto found = of_group.find(label); found != of_group.end()) ports.insert(*found);
    if (ports.contains(label) || !std::ranges::contains(config.ports, label)) continue;
    return {Code::kInvalid, std::format("ports: the group's network block has no port \"{}\"", label)};
  }
  for (auto& [label, port] : ports) {
    if (const auto to = config.port_map.find(label); to != config.port_map.end()) port.to = to->second;
    out.ports.push_back(port);
  }
  return out;
}

}  // namespace steppe::client
