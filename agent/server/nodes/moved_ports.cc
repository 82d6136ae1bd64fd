#include "agent/server/nodes/moved_ports.h"

#include <algorithm>
#include <set>

#include "agent/model/node_addresses.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/log.pb.h"
#include "agent/schema/node.pb.h"
#include "agent/schema/plan.pb.h"
#include "agent/server/core/eval_writes.h"
#include "init/base/text.h"

namespace steppe::server {
namespace {

bool is_loopback_ip(std::string_view ip) { return ip.starts_with("127.") || ip == "::1"; }

bool address_was_replaced(std::string_view ip, const schema::Node& node) {
  // An older agent does not report its other addresses, so the port may still work there.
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

schema::LogAllocDesiredTransition replacement_of_moved(Core& core, const NodeId& id, const schema::Node& node) {
  schema::LogAllocDesiredTransition command;
  std::set<std::pair<std::string_view, std::string_view>> jobs;
  const state::Snapshot snapshot = core.store.snapshot();

  for (const state::AllocView& alloc : snapshot.allocs_by_node(id)) {
    if (alloc.terminal() || alloc.migrate()) continue;
    const state::JobSpecView job = alloc.job();
    const bool lasts = job.type() == state::JobType::kService || job.type() == state::JobType::kSystem;
    if (!lasts || !ports_have_moved(alloc.decode_resources(), node)) continue;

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

io::Task<endpoint::Outcome<>> replace_moved_allocs(Core& core, NodeId id, const schema::Node& node) {
  schema::LogAllocDesiredTransition command = replacement_of_moved(core, id, node);
  if (command.transitions().empty()) co_return endpoint::Outcome<>();

  command.set_unix_ns(core.loop.wall().unix_ns);
  STEPPE_CO_TRY_VOID(co_await core.commands.request(schema::LOG_ALLOC_DESIRED_TRANSITION, command));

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
