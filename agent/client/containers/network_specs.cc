#include "agent/client/containers/network_specs.h"

#include <netinet/in.h>

#include <algorithm>
#include <format>
#include <map>
#include <set>

#include "agent/client/containers/default_hostname.h"
#include "agent/client/context/task_group.h"
#include "agent/fetch/registry/reference.h"
#include "agent/model/alloc_status.h"
#include "agent/model/floating/floating_address.h"
#include "agent/model/floating/own_ports.h"
#include "agent/model/groups/docker_networks.h"
#include "agent/model/groups/name_servers.h"
#include "agent/model/groups/one_off_job.h"
#include "agent/model/groups/together.h"
#include "agent/model/settings/job_settings.h"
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
  const schema::TaskGroup* group = group_of(alloc);
  for (const auto& port : shared.ports()) {
    PortMap map = port_map_of(port, port.host_ip());
    if (group != nullptr) map.floating_port = model::own_number_of(*group, port);
    if (map.floating_port != 0) map.floating = or_default(kernel::IpAddress::parse(model::floating_address_of(*group)));
    out.emplace(port.label(), map);
  }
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
std::string id_of_network(const schema::Allocation& alloc, const schema::TaskGroup& group, const std::string& network) {
  const schema::Job& job = alloc.job();
  const bool is_of_namespace = model::has_docker_networking(job) &&
                               (model::instance_count(job) == 1 || model::shared_networks_of(group).contains(network));
  const std::string name =
      is_of_namespace ? std::format("{}//{}", alloc.namespace_(), model::network_name(job, group, network))
                      : std::format("{}/{}/{}/{}", alloc.namespace_(), model::instance_of_alloc(job, alloc.name()),
                                    network, model::project_of(job));
  return registry::digest_of(name).substr(7, 32);
}

// Docker also answers for a container's name and its host name, and for each name with its network's behind it.
std::vector<model::GroupName> docker_names_of(const schema::Allocation& alloc, const schema::TaskGroup& group) {
  const uint64_t replica = model::alloc_index(alloc.name()).value_or(0) / model::instance_count(alloc.job()) + 1;
  std::vector<model::GroupName> names = model::names_of(group);
  for (const std::string& network : model::networks_of(group)) {
    names.push_back({network, lower(std::format("{}-{}-{}", model::project_of(alloc.job()), group.name(), replica))});
    names.push_back({network, default_hostname(alloc.id())});
  }

  std::set<model::GroupName> all(names.begin(), names.end());
  for (const auto& [network, name] : names)
    all.insert({network, std::format("{}.{}", name, model::network_name(alloc.job(), group, network))});
  // A record has one name a line, and a job's id may be any text.
  std::erase_if(all, [](const model::GroupName& one) { return one.name.contains('\n'); });
  return {all.begin(), all.end()};
}

// Returns the maps of steppe_ports, and takes their ports out of `ports`.
std::vector<PortMap> take_forwarded(const schema::Allocation& alloc, std::map<std::string, PortMap>& ports) {
  const schema::TaskGroup& group = *group_of(alloc);
  const std::vector<model::PortForward> forwards = model::port_forwards_of(group);

  std::vector<PortMap> maps;
  for (const model::PortForward& forward : forwards) {
    const std::optional<model::BorrowedPort> borrowed = model::borrowed_port(alloc.job(), group, forward.label);
    if (!borrowed && !ports.contains(forward.label)) continue;

    PortMap& map =
        maps.emplace_back(borrowed ? PortMap{.port = borrowed->number, .is_borrowed = true} : ports.at(forward.label));
    map.to = forward.to;
    map.protocol = forward.is_udp ? IPPROTO_UDP : IPPROTO_TCP;
    map.is_local = !forward.address.empty();
    if (map.is_local) map.host = or_default(kernel::IpAddress::parse(forward.address));
  }
  for (const model::PortForward& forward : forwards) ports.erase(forward.label);
  return maps;
}

network::Membership membership_of(const schema::Allocation& alloc, const schema::TaskGroup& group) {
  network::Membership member{.role = std::format("{}/{}", alloc.namespace_(), alloc.name()),
                             .is_like_docker = model::has_docker_networking(alloc.job()),
                             .is_internal = job_settings::kInternal.of(group).is_on()};
  if (member.is_like_docker) member.name_servers = model::upstream_name_servers(group);

  // A name is looked up in the job's own networks first.
  std::vector<std::string> networks = model::networks_of(group);
  const std::map<std::string, std::string> shared = model::shared_networks_of(group);
  std::ranges::stable_partition(networks, [&](const std::string& network) { return !shared.contains(network); });
  for (const std::string& network : networks) member.networks.push_back(id_of_network(alloc, group, network));
  for (const model::GroupName& name : member.is_like_docker ? docker_names_of(alloc, group) : model::names_of(group))
    member.names.push_back(id_of_network(alloc, group, name.network) + "/" + name.name);

  add_checked_ports(group.services(), member.checked_ports);
  for (const schema::Task& task : group.tasks()) add_checked_ports(task.services(), member.checked_ports);
  return member;
}

bool needs_ipv6(const schema::Allocation& alloc) {
  const schema::TaskGroup* group = group_of(alloc);
  if (group == nullptr) return false;
  return job_settings::kIpv6.of(*group).is_on() || job_settings::kAddress.of(*group).text.contains(':');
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
  out.wants_ipv6 = needs_ipv6(alloc);
  out.mode = block->mode() == "bridge" ? network::Mode::kGroupBridge : network::Mode::kCni;
  if (out.mode == network::Mode::kCni) {
    out.cni_name = block->mode().substr(block->mode().find('/') + 1);
    out.cni_arguments = cni_arguments(alloc, *block);
  } else if (model::stays_together(alloc.job())) {
    out.member = membership_of(alloc, *group_of(alloc));
  }

  std::map<std::string, PortMap> ports = group_ports(alloc);
  if (out.member.is_like_docker) out.ports = take_forwarded(alloc, ports);
  for (const auto& [label, port] : ports) out.ports.push_back(port);
  for (PortMap& port : out.ports) {
    if (any_address && !port.is_local) port.host = {};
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
  out.wants_ipv6 = needs_ipv6(alloc);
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
