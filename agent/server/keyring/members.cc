#include "agent/server/keyring/members.h"

#include <algorithm>

#include "agent/schema/log.pb.h"
#include "agent/server/core/item_batch.h"
#include "agent/server/keyring/introduction.h"

namespace steppe::server {
namespace {

constexpr int kMostNodesOfMember = 16;  // a node has a new id whenever its state is lost

}  // namespace

std::string member_id(std::string_view secret) { return keyed_digest(Secret("steppe member"), secret).substr(0, 32); }

StoredMember find_member(const state::Snapshot& snapshot, std::string_view id) {
  StoredMember member;
  if (const auto item = snapshot.item(kMemberItems, id)) {
    member.index = item->modify_index();
    if (!member.row.ParseFromString(item->value())) member.row.set_removed(true);
  }
  member.row.set_id(std::string(id));
  return member;
}

std::vector<StoredMember> present_members(const state::Snapshot& snapshot) {
  std::vector<StoredMember> members;
  snapshot.each_item(kMemberItems, "", state::Order::kForward, [&](const state::ItemView& item) {
    StoredMember member{.index = item.modify_index()};
    if (member.row.ParseFromString(item.value()) && !member.row.removed()) members.push_back(std::move(member));
    return true;
  });
  return members;
}

io::Task<endpoint::Outcome<uint64_t>> store_member(Core& core, StoredMember member) {
  ItemBatch batch;
  batch.put(kMemberItems, member.row.id(), member.row.SerializeAsString()).if_index(member.index);

  co_return co_await batch.commit(core);
}

endpoint::Failure not_a_member() {
  return {403, Code::kDenied,
          "this agent was purged or removed from the cluster: give it a new token as cluster.join_token, or in a "
          "machine's join block"};
}

io::Task<endpoint::Outcome<>> bind_member(Core& core, std::string secret, std::string node_id) {
  StoredMember member = find_member(core.store.snapshot(), member_id(secret));
  if (member.index == 0 || member.row.removed()) co_return not_a_member();
  if (std::ranges::contains(member.row.node_ids(), node_id)) co_return endpoint::Outcome<>();
  if (member.row.node_ids_size() >= kMostNodesOfMember)
    co_return endpoint::Failure(403, Code::kDenied, "this agent has registered 16 nodes: give it a new join token");

  member.row.add_node_ids(node_id);
  STEPPE_CO_TRY_VOID(co_await store_member(core, std::move(member)));
  co_return endpoint::Outcome<>();
}

io::Task<endpoint::Outcome<>> remove_members_of(Core& core, std::string node_id) {
  std::vector<StoredMember> members = present_members(core.store.snapshot());
  for (StoredMember& member : members) {
    if (!std::ranges::contains(member.row.node_ids(), node_id)) continue;

    member.row.set_removed(true);
    STEPPE_CO_TRY_VOID(co_await store_member(core, member));
  }
  co_return endpoint::Outcome<>();
}

}  // namespace steppe::server
