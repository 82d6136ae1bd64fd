#include "agent/server/names/member_addresses.h"

#include <algorithm>

#include "agent/ingress/ingress_job.h"
#include "agent/model/edge.h"
#include "agent/model/groups/private_ports.h"
#include "agent/schema/job.pb.h"
#include "agent/schema/node.pb.h"
#include "agent/server/core/servers.h"
#include "agent/state/tables/tables.h"
#include "init/base/or_default.h"
#include "init/io/stream.h"

namespace steppe::server {
namespace {

std::string ip_before_port(const std::string& address) { return or_default(io::Address::parse(address)).ip; }

bool has_caddy_on_bridge(const schema::TaskGroup& group) {
  const std::string mode = group.networks().empty() ? "" : group.networks(0).mode();
  const auto caddy = std::ranges::find(group.tasks(), ingress::kTask, &schema::Task::name);
  if (caddy == group.tasks().end()) return mode == "bridge";
  if (caddy->config().contains("network_mode")) return false;
  return mode == "bridge" || (!mode.starts_with("cni/") && caddy->config().contains("image"));
}

}  // namespace

std::set<std::string> own_addresses_of(const schema::Node& node) {
  std::set<std::string> addresses{ip_before_port(node.http_addr())};
  if (const auto main = node.attributes().find("unique.network.ip-address"); main != node.attributes().end())
    addresses.insert(main->second);
  for (const schema::NodeNetworkResource& network : node.node_resources().node_networks()) {
    for (const schema::NodeNetworkAddress& address : network.addresses()) addresses.insert(address.address());
  }

  addresses.erase("");
  return addresses;
}

IngressNodes unusual_ingress_nodes(const state::Snapshot& snapshot) {
  const auto allocs = snapshot.allocs_by_job(ingress::kNamespace, ingress::kJob, state::Incarnation::kAny);
  const bool runs_nowhere = std::ranges::all_of(allocs, &state::AllocView::client_terminal);

  IngressNodes nodes;
  for (const state::AllocView& alloc : allocs) {
    // Caddy runs on while only its node's agent is down.
    const bool may_run =
        !alloc.client_terminal() || (runs_nowhere && alloc.client_status() == state::ClientStatus::kLost);
    const auto view = may_run ? snapshot.node(alloc.node_id()) : std::nullopt;
    if (!view) continue;

    const schema::Node node = view->decode();
    const schema::Job job = alloc.job().decode();
    if (!model::guards_ports(node) || std::ranges::none_of(job.task_groups(), has_caddy_on_bridge))
      nodes.unmarked.insert(alloc.node_id());
    else if (model::is_edge(node)) nodes.on_edge.insert(alloc.node_id());
  }
  return nodes;
}

MemberAddresses::MemberAddresses(const state::Snapshot& snapshot) {
  snapshot.each_node({}, state::Order::kForward, [&](const state::NodeView& node) {
    read_node(snapshot, node.id());
    return true;
  });
}

bool MemberAddresses::read_node(const state::Snapshot& snapshot, const NodeId& id) {
  const auto view = snapshot.node(id);
  const schema::Node node = view ? view->decode() : schema::Node();
  if (!view || model::is_edge(node)) return members_.erase(id) != 0;

  const Member member{own_addresses_of(node), model::guards_ports(node)};
  return std::exchange(members_[id], member) != member;
}

bool MemberAddresses::applied(const state::Snapshot& before, const state::Snapshot& after,
                              const state::Outcome& outcome) {
  bool changed = before.item_index(tables::kServers) != after.item_index(tables::kServers);
  for (const state::Change& change : outcome.changes) {
    if (change.table == state::Table::kNodes) changed = read_node(after, NodeId(change.id)) || changed;
    if (change.table != state::Table::kAllocs || changed) continue;

    auto alloc = after.alloc(AllocId(change.id));
    if (!alloc) alloc = before.alloc(AllocId(change.id));
    changed = alloc && alloc->ns() == ingress::kNamespace && alloc->job_id() == ingress::kJob;
  }
  return changed;
}

void MemberAddresses::write(const state::Snapshot& snapshot, schema::PortRules& rules) const {
  std::set<std::string> guarding, others, unmarked;
  for (const auto& [id, member] : members_)
    (member.guards ? guarding : others).insert(member.addresses.begin(), member.addresses.end());
  for (const ServerInfo& server : stored_servers(snapshot)) others.insert(ip_before_port(server.rpc_address));
  std::erase_if(others, [&](const std::string& address) { return address.empty() || guarding.contains(address); });

  // UPGRADE-FROM(0.3.0): its nodes admit the ingress of an edge node only if that is listed as unmarked.
  IngressNodes nodes = unusual_ingress_nodes(snapshot);
  rules.set_has_marking_edge_ingress(nodes.unmarked.empty() && !nodes.on_edge.empty());
  nodes.unmarked.merge(nodes.on_edge);
  for (const NodeId& id : nodes.unmarked) {
    rules.add_unmarked_node_ids(id.text());
    if (const auto node = snapshot.node(id)) unmarked.merge(own_addresses_of(node->decode()));
  }

  rules.mutable_guarding_members()->Add(guarding.begin(), guarding.end());
  rules.mutable_other_members()->Add(others.begin(), others.end());
  rules.mutable_unmarked_addresses()->Add(unmarked.begin(), unmarked.end());
}

}  // namespace steppe::server
