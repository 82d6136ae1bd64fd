#include "agent/server/enrollment/member_sweep.h"

#include <algorithm>

#include "agent/server/core/certificate_expiry.h"
#include "agent/server/core/refusals.h"
#include "agent/server/enrollment/join_tokens.h"
#include "agent/server/keyring/introduction.h"
#include "agent/server/nodes/absent_nodes.h"
#include "agent/server/nodes/member_nodes.h"
#include "agent/server/nodes/node_endpoint.h"
#include "agent/state/tables/tables.h"
#include "init/base/text.h"

namespace steppe::server {
namespace {

using endpoint::Outcome;

constexpr std::string_view kHorizonRow = "vouchers";  // holds a decimal number
constexpr Duration kRemovalUnderWay =
    std::chrono::seconds(5);  // the call that removes a member purges its nodes itself
constexpr size_t kMostRemovedMembers = 1000;
constexpr int kMostSweptRows = 2000;

void erase_removed_members(Core& core, MemberChange& change) {
  const state::Snapshot snapshot = core.store.snapshot();
  std::vector<StoredMember> removed = all_members(snapshot);
  std::erase_if(removed, [&](const StoredMember& member) {
    return member.present() || !nodes_of_member(core, member.row).empty();
  });
  std::ranges::sort(removed, std::greater(), &StoredMember::index);

  int64_t horizon = 0;
  size_t kept = 0;
  for (const StoredMember& member : removed) {
    // A replaced server can have a newer voucher than its row knows, so the horizon would not keep it out.
    const bool may_call =
        (!member.row.replaced() || member.row.role() == "server") && member.row.expires() > core.loop.wall().unix_ns;
    if (may_call && ++kept <= kMostRemovedMembers) continue;
    if (change.items().size() >= kMostSweptRows) break;

    change.erase(member);
    horizon = std::max(horizon, member.row.issued() + 1);
    for (const std::string& node : member.row.node_ids()) {
      if (!members_by(core, MemberKey::kNode, node).empty()) continue;
      change.erase_if_stored(tables::kIntroducedNodes, node);
      change.erase_if_stored(tables::kAbsentNodes, node);
    }
  }
  if (horizon > voucher_horizon(snapshot))
    change.items().put(tables::kMemberHorizon, kHorizonRow, std::to_string(horizon));
}

io::Task<Outcome<>> erase_spent_rows(Core& core) {
  STEPPE_CO_TRY([[maybe_unused]] const io::Permits::Held turn, co_await core.member_changes.take());

  MemberChange change(core);
  erase_removed_members(core, change);
  STEPPE_CO_TRY_VOID(co_await change.commit());
  co_return Outcome<>();
}

io::Task<Outcome<>> settle_member(Core& core, std::string id) {
  const state::Snapshot snapshot = core.store.snapshot();
  const StoredMember member = find_member(snapshot, id);
  if (!member.present()) {
    const bool restored = member.index <= snapshot.restored_index();
    const bool under_way = !restored && core.loop.wall().unix_ns - member.row.removed_at() < kRemovalUnderWay.count();
    if (member.row.replaced() || under_way) co_return Outcome<>();
    co_return co_await purge_member_nodes(core, member.row);
  }

  if (!member.row.node_pool().empty() && !member.row.node_ids().empty())
    co_return co_await align_member_nodes(core, member.row);

  const std::vector<NodeId> nodes = nodes_of_member(core, member.row);
  if (nodes.size() == 1) STEPPE_CO_TRY_VOID(co_await remember_in_member(core, nodes.front()));
  co_return Outcome<>();
}

}  // namespace

int64_t voucher_horizon(const state::Snapshot& snapshot) {
  const auto row = snapshot.item(tables::kMemberHorizon, kHorizonRow);
  return row ? parse_int(row->value()).value_or(INT64_MAX) : 0;
}

io::Task<Outcome<>> purge_member_nodes(Core& core, schema::ClusterMember member) {
  schema::NodeDeregisterRequest request;
  for (const NodeId& id : nodes_of_member(core, member)) request.add_node_ids(id.text());
  if (request.node_ids().empty()) co_return Outcome<>();

  schema::NodeUpdateReply reply;
  co_return co_await purge_nodes(core, request, reply);
}

io::Task<Outcome<>> sweep_members(Core& core) {
  const std::vector<StoredMember> members = all_members(core.store.snapshot());
  for (const StoredMember& member : members) {
    STEPPE_CO_TRY_VOID(co_await settle_member(core, member.row.id()));
    co_await io::yield(core.loop);
  }
  co_return co_await erase_spent_rows(core);
}

}  // namespace steppe::server
