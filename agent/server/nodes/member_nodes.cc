#include "agent/server/nodes/member_nodes.h"

#include <algorithm>
#include <format>

#include "agent/model/node_class.h"
#include "agent/server/keyring/introduction.h"
#include "agent/server/nodes/leave_drain.h"
#include "agent/server/nodes/node_drains.h"
#include "agent/server/nodes/node_evals.h"
#include "agent/server/nodes/node_holds.h"
#include "agent/state/tables/tables.h"

namespace steppe::server {
namespace {

using endpoint::Outcome;

constexpr int kMostNodesOfMember = 16;  // a node has a new id whenever its state is lost

std::optional<StoredMember> server_member_named(Core& core, std::string_view name) {
  std::optional<StoredMember> newest;
  for (const StoredMember& member : members_by(core, MemberKey::kName, name)) {
    if (member.is_server() && (!newest || member.row.expires() > newest->row.expires())) newest = member;
  }
  return newest;
}

bool closed_by_operator(const state::Snapshot& snapshot, const state::NodeView& node) {
  if (node.eligible() || snapshot.item(tables::kShutdownDrains, node.id().text())) return false;

  const std::vector<std::string> holders = ineligible_for(snapshot, node);
  return holders.empty() || std::ranges::contains(holders, std::string("operator"));
}

Outcome<> add_node_to_member(Core& core, const std::string& node_id, StoredMember& member, MemberChange& change) {
  // A machine that has joined anew, and still has its node's secret, is the member that it was before.
  for (const StoredMember& former : members_by(core, MemberKey::kNode, node_id)) {
    inherit_decisions(former.row, member.row);
    change.replace(former);
    change.notify(member.row);
  }

  if (member.row.node_ids_size() >= kMostNodesOfMember) {
    const std::string oldest = member.row.node_ids(0);
    if (core.store.snapshot().node(NodeId::parse(oldest).value_or(NodeId())))
      return endpoint::Failure(403, Code::kDenied, "this agent has registered 16 nodes: purge those that are down");
    change.erase_if_stored(tables::kIntroducedNodes, oldest);
    member.row.mutable_node_ids()->DeleteSubrange(0, 1);
  }
  member.row.add_node_ids(node_id);
  return {};
}

// The drain of `cluster leave` has made the node ineligible, which is not meant for the host's return.
io::Task<Outcome<>> reopen_left_node(Core& core, NodeId id) {
  const state::Snapshot snapshot = core.store.snapshot();
  const auto view = snapshot.node(id);
  if (!view || view->eligible() || !lost_its_member(core, id)) co_return Outcome<>();

  if (!is_leave_drain(view->decode().last_drain())) co_return Outcome<>();

  schema::LogNodeDrain command = drain_command(core, id, "Node has joined the cluster again");
  command.set_mark_eligible(true);
  STEPPE_CO_TRY(const state::Outcome done, co_await core.commands.request(schema::LOG_NODE_DRAIN, command));
  STEPPE_CO_TRY_VOID(co_await store_node_evals(core, id, done.index));
  co_return Outcome<>();
}

io::Task<Outcome<>> record_member_node(Core& core, std::string id, const schema::Node& node) {
  STEPPE_CO_TRY([[maybe_unused]] const io::Permits::Held turn, co_await core.member_changes.take());
  const state::Snapshot snapshot = core.store.snapshot();
  StoredMember member = find_member(snapshot, id);
  if (!member.present()) co_return not_a_member();

  const Secret known = keys_of_node(core, node.id(), {}).own;
  if (!known.empty() && !equal_in_constant_time(known.reveal(), connections::node_key(node.secret_id()).reveal()))
    co_return endpoint::Failure(500, Code::kDenied, "node secret ID does not match. Not registering node.");

  MemberChange change(core);
  if (!std::ranges::contains(member.row.node_ids(), node.id())) {
    if (known.empty() && !members_by(core, MemberKey::kNode, node.id()).empty())
      co_return endpoint::permission_denied();
    STEPPE_CO_TRY_VOID(add_node_to_member(core, node.id(), member, change));
    STEPPE_CO_TRY_VOID(co_await reopen_left_node(core, *NodeId::parse(node.id())));
  }
  if (member.row.node_pool().empty()) {
    const std::vector<NodeId> nodes = nodes_of_member(core, member.row);
    member.row.set_node_pool(nodes.empty() ? node.node_pool() : std::string(snapshot.node(nodes.back())->pool()));
  }

  change.put(member);
  STEPPE_CO_TRY_VOID(co_await change.commit());
  co_return Outcome<>();
}

io::Task<Outcome<>> apply_member(Core& core, StoredMember member, schema::Node& node) {
  if (!member.present()) co_return not_a_member();
  if (member.row.node_pool().empty() || !std::ranges::contains(member.row.node_ids(), node.id())) {
    STEPPE_CO_TRY_VOID(co_await record_member_node(core, member.row.id(), node));
    member = find_member(core.store.snapshot(), member.row.id());
  }

  if (!member.row.name().empty()) node.set_name(member.row.name());
  node.set_node_pool(member.row.node_pool());
  if (member.row.ineligible()) node.set_scheduling_eligibility("ineligible");
  co_return Outcome<>();
}

}  // namespace

std::optional<StoredMember> member_of_node(Core& core, const NodeId& id) {
  const std::vector<StoredMember> owners = members_by(core, MemberKey::kNode, id.text());
  if (!owners.empty()) return owners.front();

  const state::Snapshot snapshot = core.store.snapshot();
  const auto node = snapshot.node(id);
  std::optional<StoredMember> server = node ? server_member_named(core, node->name()) : std::nullopt;
  if (server && std::ranges::contains(nodes_of_member(core, server->row), id)) return server;
  return std::nullopt;
}

bool lost_its_member(Core& core, const NodeId& id) {
  return !members_by(core, MemberKey::kFormerNode, id.text()).empty() &&
         members_by(core, MemberKey::kNode, id.text()).empty();
}

io::Task<Outcome<>> admit_granted_node(Core& core, schema::Node& node, const std::string& token) {
  STEPPE_CO_TRY(const NodeId id, NodeId::parse(node.id()));
  node.set_id(id.text());
  if (token.starts_with(kByMember)) {
    const StoredMember member = find_member(core.store.snapshot(), member_id(token.substr(kByMember.size())));
    STEPPE_CO_TRY_VOID(co_await apply_member(core, member, node));
    co_return co_await admit_node(core, node, token);
  }

  // A server's node brings the servers' key or an introduction instead. A client gains nothing by leaving its secret out.
  std::optional<StoredMember> member = member_of_node(core, id);
  if (!member && brings_introduction(core, node, token)) member = server_member_named(core, node.name());
  if (!member && lost_its_member(core, id)) co_return not_a_member();

  STEPPE_CO_TRY_VOID(co_await admit_node(core, node, token));
  if (member) STEPPE_CO_TRY_VOID(co_await apply_member(core, *member, node));
  co_return Outcome<>();
}

io::Task<Outcome<>> remember_in_member(Core& core, NodeId id) {
  STEPPE_CO_TRY([[maybe_unused]] const io::Permits::Held turn, co_await core.member_changes.take());
  const state::Snapshot snapshot = core.store.snapshot();
  const auto node = snapshot.node(id);
  std::optional<StoredMember> member = member_of_node(core, id);
  if (!node || !member) co_return Outcome<>();

  schema::ClusterMember& row = member->row;
  const std::string before = row.SerializeAsString();
  if (row.node_ids().empty()) row.add_node_ids(id.text());
  if (nodes_of_member(core, row).back() != id) co_return Outcome<>();  // only its newest node counts

  row.set_ineligible(closed_by_operator(snapshot, *node));
  if (row.node_pool().empty()) row.set_node_pool(std::string(node->pool()));
  if (row.SerializeAsString() != before) STEPPE_CO_TRY_VOID(co_await store_member(core, *member));
  co_return Outcome<>();
}

io::Task<Outcome<>> align_member_nodes(Core& core, schema::ClusterMember member) {
  if (member.name().empty() || member.node_pool().empty()) co_return Outcome<>();

  const std::vector<NodeId> nodes = nodes_of_member(core, member);
  for (const NodeId& id : nodes) {
    const state::Snapshot snapshot = core.store.snapshot();
    const auto view = snapshot.node(id);
    if (!view || (view->name() == member.name() && view->pool() == member.node_pool())) continue;

    schema::LogNodeRegister command;
    schema::Node& node = *command.mutable_node();
    node = view->decode();
    node.set_name(member.name());
    node.set_node_pool(member.node_pool());
    node.set_computed_class(model::computed_class(node));

    command.set_unix_ns(core.loop.wall().unix_ns);
    command.mutable_event()->set_subsystem("Cluster");
    command.mutable_event()->set_timestamp(command.unix_ns());
    command.mutable_event()->set_message(std::format("Node is now {} in pool {}", member.name(), member.node_pool()));
    STEPPE_CO_TRY(const state::Outcome done, co_await core.commands.request(schema::LOG_NODE_REGISTER, command));
    STEPPE_CO_TRY_VOID(co_await store_node_evals(core, id, done.index));
  }
  co_return Outcome<>();
}

io::Task<Outcome<>> remove_members_of(Core& core, NodeId id, NodeEnd end) {
  STEPPE_CO_TRY([[maybe_unused]] const io::Permits::Held turn, co_await core.member_changes.take());
  MemberChange change(core);
  for (const StoredMember& member : members_by(core, MemberKey::kNode, id.text())) {
    const std::vector<NodeId> nodes = nodes_of_member(core, member.row);
    if (member.is_server() && !nodes.empty() && nodes.back() != id) continue;

    if (end == NodeEnd::kReplaced) change.replace(member);
    else if (!seat_of_member(core, member.row)) change.remove(member);
  }

  STEPPE_CO_TRY_VOID(co_await change.commit());
  co_return Outcome<>();
}

io::Task<Outcome<>> pass_name_on(Core& core, std::string name, uint64_t created_after) {
  STEPPE_CO_TRY([[maybe_unused]] const io::Permits::Held turn, co_await core.member_changes.take());
  const state::Snapshot snapshot = core.store.snapshot();
  const auto follows = [&](const NodeId& id) {
    const auto node = snapshot.node(id);
    return node->status() == state::NodeStatus::kReady && node->create_index() > created_after;
  };

  std::vector<StoredMember> heirs = present_members(snapshot);
  std::erase_if(heirs, [&](const StoredMember& member) {
    const bool asked = member.row.asked_name() == name && member.row.name().starts_with(name);
    return !asked || std::ranges::none_of(nodes_of_member(core, member.row), follows);
  });
  if (heirs.size() != 1) co_return Outcome<>();

  MemberChange change(core);
  heirs.front().row.set_name(name);
  change.put(heirs.front());
  change.notify(heirs.front().row);
  STEPPE_CO_TRY_VOID(co_await change.commit());
  co_return co_await align_member_nodes(core, heirs.front().row);
}

}  // namespace steppe::server
