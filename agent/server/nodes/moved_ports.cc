#include "agent/server/nodes/moved_ports.h"

#include <algorithm>
#include <set>

#include "agent/model/edge.h"
#include "agent/model/interpolate.h"
#include "agent/model/node_addresses.h"
#include "agent/model/update_kind.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/job.pb.h"
#include "agent/schema/log.pb.h"
#include "agent/schema/node.pb.h"
#include "agent/schema/plan.pb.h"
#include "agent/server/core/eval_writes.h"
#include "agent/state/floor/node_floor.h"
#include "init/base/text.h"

namespace steppe::server {
namespace {

bool is_loopback_ip(std::string_view ip) { return ip.starts_with("127.") || ip == "::1"; }

bool address_was_replaced(std::string_view ip, const schema::Node& node) {
  // Without a list of the node's other addresses, the port may still work there.
  const auto held = node.attributes().find(std::string(model::kAddressesAttribute));
  if (ip.empty() || is_loopback_ip(ip) || held == node.attributes().end()) return false;
  if (std::ranges::contains(split(held->second, ','), ip)) return false;

  bool has_another = false;
  for (const schema::NodeNetworkResource& network : node.node_resources().node_networks()) {
    for (const schema::NodeNetworkAddress& offered : network.addresses()) {
      const std::string& other = offered.address();
      if (other == ip) return false;
      if (!is_loopback_ip(other) && other.contains(':') == ip.contains(':')) has_another = true;
    }
  }
  return has_another;
}

// A port must not move to another host network, which others may reach.
std::string successor_of(const std::string& ip, const std::string& host_network, const schema::Node& node) {
  if (!address_was_replaced(ip, node)) return ip;

  for (const schema::NodeNetworkResource& network : node.node_resources().node_networks()) {
    for (const schema::NodeNetworkAddress& offered : network.addresses()) {
      const std::string& other = offered.address();
      const bool is_alike = offered.alias() == (host_network.empty() ? "default" : host_network);
      if (is_alike && !is_loopback_ip(other) && other.contains(':') == ip.contains(':')) return other;
    }
  }
  return ip;
}

std::map<std::string, std::string> host_networks_of(const state::AllocView& alloc, const schema::Node& node) {
  std::map<std::string, std::string> networks;
  const schema::Job job = alloc.job().decode();
  const schema::TaskGroup* group = model::find_group(job, alloc.task_group());
  if (group == nullptr) return networks;

  for (const schema::NetworkResource& network : group->networks()) {
    for (const auto* ports : {&network.reserved_ports(), &network.dynamic_ports()}) {
      for (const schema::Port& port : *ports)
        networks[port.label()] = model::resolve_target(node, port.host_network()).value_or("?");
    }
  }
  return networks;
}

bool moves_ports(const state::Snapshot& snapshot, const schema::Node& node) {
  return model::is_edge(node) && state::check_floor(snapshot, node.id()).ok();
}

schema::LogAllocDesiredTransition replacement_of_moved(Core& core, const NodeId& id, const schema::Node& node) {
  schema::LogAllocDesiredTransition command;
  std::set<std::pair<std::string_view, std::string_view>> jobs;
  const state::Snapshot snapshot = core.store.snapshot();

  for (const state::AllocView& alloc : snapshot.allocs_by_node(id)) {
    if (alloc.terminal() || alloc.migrate()) continue;
    const state::JobSpecView job = alloc.job();
    const bool lasts = job.type() == state::JobType::kService || job.type() == state::JobType::kSystem;
    const schema::AllocatedResources resources = alloc.decode_resources();
    if (!ports_have_moved(resources, node)) continue;

    if (moves_ports(snapshot, node)) {
      schema::AllocatedResources moved = with_moved_ports(resources, node, host_networks_of(alloc, node));
      if (!ports_have_moved(moved, node)) (*command.mutable_moved_ports())[alloc.id().text()] = std::move(moved);
      continue;
    }
    if (!lasts) continue;

    (*command.mutable_transitions())[alloc.id().text()].set_migrate(true);
    if (!jobs.emplace(alloc.ns(), alloc.job_id()).second) continue;
    *command.add_evals() =
        new_eval(core, alloc.ns(), alloc.job_id(), state::text(job.type()), job.priority(), "alloc-stop");
  }
  return command;
}

}  // namespace

bool ports_have_moved(const schema::AllocatedResources& resources, const schema::Node& node) {
  const auto port_moved = [&](const auto& port) { return address_was_replaced(port.host_ip(), node); };
  const auto network_moved = [&](const schema::NetworkResource& network) {
    const bool has_ports = !network.reserved_ports().empty() || !network.dynamic_ports().empty();
    return has_ports && address_was_replaced(network.ip(), node);
  };
  const auto task_moved = [&](const auto& task) { return std::ranges::any_of(task.second.networks(), network_moved); };

  return std::ranges::any_of(resources.shared().ports(), port_moved) ||
         std::any_of(resources.tasks().begin(), resources.tasks().end(), task_moved);
}

schema::AllocatedResources with_moved_ports(schema::AllocatedResources resources, const schema::Node& node,
                                            const std::map<std::string, std::string>& networks) {
  std::map<std::string, std::string> successors;
  for (schema::AllocatedPortMapping& port : *resources.mutable_shared()->mutable_ports()) {
    const auto network = networks.find(port.label());
    const std::string ip = successor_of(port.host_ip(), network == networks.end() ? "" : network->second, node);
    successors.emplace(port.host_ip(), ip);
    port.set_host_ip(ip);
  }

  const auto move = [&](schema::NetworkResource& network) {
    const auto known = successors.find(network.ip());
    network.set_ip(known != successors.end() ? known->second : successor_of(network.ip(), "", node));
  };
  std::ranges::for_each(*resources.mutable_shared()->mutable_networks(), move);
  for (auto& [name, task] : *resources.mutable_tasks()) std::ranges::for_each(*task.mutable_networks(), move);
  return resources;
}

io::Task<endpoint::Outcome<>> replace_moved_allocs(Core& core, NodeId id, const schema::Node& node) {
  schema::LogAllocDesiredTransition command = replacement_of_moved(core, id, node);
  if (command.transitions().empty() && command.moved_ports().empty()) co_return endpoint::Outcome<>();

  command.set_unix_ns(core.loop.wall().unix_ns);
  STEPPE_CO_TRY_VOID(co_await core.commands.request(schema::LOG_ALLOC_DESIRED_TRANSITION, command));

  if (command.transitions().empty()) co_return endpoint::Outcome<>();

  schema::LogNodeEvents events;
  schema::NodeEvent& event = *(*events.mutable_events())[id.text()].add_items();
  event.set_message("Node has a new address: allocations with ports on the former one are replaced");
  event.set_subsystem("Cluster");
  event.set_timestamp(command.unix_ns());
  core.log.info(event.message(), {{"node", node.name()}, {"allocs", command.transitions_size()}});
  STEPPE_CO_TRY_VOID(co_await core.commands.request(schema::LOG_NODE_EVENTS, events));
  co_return endpoint::Outcome<>();
}

}  // namespace steppe::server
