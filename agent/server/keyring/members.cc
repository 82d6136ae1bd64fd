#include "agent/server/keyring/members.h"

#include <algorithm>
#include <format>

#include "agent/server/keyring/member_index.h"
#include "agent/state/tables/tables.h"

namespace steppe::server {

StoredMember find_member(const state::Snapshot& snapshot, std::string_view id) {
  StoredMember member{.index = tables::kMembers.row_index(snapshot, id)};
// A damaged row must not let anybody in.
  if (member.index != 0 && !tables::kMembers.read(snapshot, id, member.row)) member.row.set_removed(true);
  member.row.set_id(std::string(id));
  return member;
}

std::vector<StoredMember> all_members(const state::Snapshot& snapshot) {
  std::vector<StoredMember> members;
  tables::kMembers.each(snapshot, "", [&](const state::ItemView& item, schema::ClusterMember& row) {
    members.push_back({.row = std::move(row), .index = item.modify_index()});
  });
  return members;
}

std::vector<StoredMember> present_members(const state::Snapshot& snapshot) {
  std::vector<StoredMember> members = all_members(snapshot);
  std::erase_if(members, [](const StoredMember& member) { return member.row.removed(); });
  return members;
}

std::string machine_key(std::string_view asked_name, std::string_view hardware) {
  return std::format("{} {}", asked_name, hardware);
}

std::vector<StoredMember> members_by(Core& core, MemberKey key, std::string_view value) {
  const state::Snapshot snapshot = core.store.snapshot();
  std::vector<StoredMember> members;
  for (const std::string& id : MemberIndex::of(core).find(key, value)) members.push_back(find_member(snapshot, id));
  return members;
}

void MemberChange::put(const StoredMember& member) {
  batch_.put(tables::kMembers, member.row.id(), member.row).if_index(member.index);
  changed_.push_back(member.row.id());

  // A name that this member gives up may go to one that has asked for it.
  const StoredMember before = find_member(core_.store.snapshot(), member.row.id());
  for (const std::string& name : before.row.names()) {
    if (std::ranges::contains(member.row.names(), name)) continue;
    for (const StoredMember& waiting : members_by(core_, MemberKey::kWithheld, name)) notify(waiting.row);
  }
}

void MemberChange::remove(StoredMember member) {
  record_server_node(core_, member.row);

  member.row.set_removed(true);
  member.row.set_removed_at(core_.loop.wall().unix_ns);
  member.row.clear_names();
  put(member);
  erase_if_stored(tables::kMemberNotices, member.row.id());
  for (const std::string& node : member.row.node_ids()) erase_if_stored(tables::kAbsentNodes, node);
}

void MemberChange::replace(StoredMember member) {
  member.row.set_replaced(true);
  remove(std::move(member));
}

void MemberChange::erase(const StoredMember& member) {
  batch_.erase(tables::kMembers, member.row.id()).if_index(member.index);
  changed_.push_back(member.row.id());
}

void MemberChange::notify(const schema::ClusterMember& member) {
  if (member.follows_grants()) batch_.put(tables::kMemberNotices, member.id(), "");
}

void MemberChange::erase_if_stored(std::string_view kind, std::string_view id) {
  if (!id.empty() && core_.store.snapshot().item(kind, id)) batch_.erase(kind, id);
}

io::Task<endpoint::Outcome<uint64_t>> MemberChange::commit() {
  if (batch_.empty()) co_return core_.commands.applied_index();
  if (changed_.empty()) co_return co_await batch_.commit(core_);
  co_return co_await MemberIndex::of(core_).commit(core_, std::exchange(batch_, {}), std::exchange(changed_, {}));
}

io::Task<endpoint::Outcome<uint64_t>> store_member(Core& core, StoredMember member) {
  MemberChange change(core);
  change.put(member);
  co_return co_await change.commit();
}

void inherit_decisions(const schema::ClusterMember& former, schema::ClusterMember& successor) {
  successor.set_name(former.name());
  successor.set_ineligible(former.ineligible());
  *successor.mutable_allowed_names() = former.allowed_names();
  if (!former.node_pool().empty()) successor.set_node_pool(former.node_pool());
}

std::vector<NodeId> nodes_of_member(Core& core, const schema::ClusterMember& member) {
  const state::Snapshot snapshot = core.store.snapshot();
  const auto has_owner = [&](const NodeId& id) { return !members_by(core, MemberKey::kNode, id.text()).empty(); };

  std::vector<NodeId> nodes;
  for (const std::string& text : member.node_ids()) {
    const Result<NodeId> id = NodeId::parse(text);
    if (id.ok() && snapshot.node(*id) && !(member.removed() && has_owner(*id))) nodes.push_back(*id);
  }
  if (!member.node_ids().empty() || member.removed() || !seat_of_member(core, member)) return nodes;

  // The node of the first server registers before its member.
  snapshot.each_node({}, state::Order::kForward, [&](const state::NodeView& node) {
    if (node.name() == member.name() && !has_owner(node.id()) &&
        members_by(core, MemberKey::kFormerNode, node.id().text()).empty())
      nodes.push_back(node.id());
    return true;
  });
  return nodes;
}

void record_server_node(Core& core, schema::ClusterMember& member) {
  if (!member.node_ids().empty()) return;
  for (const NodeId& id : nodes_of_member(core, member)) member.add_node_ids(id.text());
}

std::optional<ServerInfo> seat_of_member(Core& core, const schema::ClusterMember& member) {
  if (member.role() != "server") return std::nullopt;

  for (const ServerInfo& server : stored_servers(core.store.snapshot())) {
    if (server.member_id == member.id()) return server;
  }
  return std::nullopt;
}

endpoint::Failure not_a_member() {
  return {403, Code::kDenied,
          "this agent was purged or removed from the cluster: give it a new token by `steppe cluster join`, as "
          "cluster.join_token, or in a machine's join block"};
}

endpoint::Outcome<> check_new_server(Core& core, const ServerInfo& server) {
  if (server.member_id.empty()) {
    const bool removed = members_by(core, MemberKey::kName, server.name).empty() &&
                         !members_by(core, MemberKey::kFormerName, server.name).empty();
    if (removed) return not_a_member();
    return {};
  }

  const StoredMember member = find_member(core.store.snapshot(), server.member_id);
  if (member.row.removed()) return not_a_member();
  if (member.present() && !member.is_server())
    return endpoint::Failure(403, Code::kDenied, "this member was demoted to a client");
  return {};
}

}  // namespace steppe::server
