#include "agent/server/enrollment/peer_check.h"

#include <algorithm>

#include "agent/server/keyring/members.h"
#include "agent/state/tables/tables.h"

namespace steppe::server {

Result<> check_peer(Core& core, const connections::Peer& peer) {
  if (peer.member_id.empty()) return {};

  // Consensus needs each server until it is out of the configuration.
  const state::Snapshot snapshot = core.store.snapshot();
  const bool as_server = !peer.card.server_id.empty();
  if (as_server && snapshot.item(tables::kServers, peer.card.server_id)) return {};

  const StoredMember member = find_member(snapshot, peer.member_id);
  if (member.row.removed()) return Error(not_a_member());

  // A server without a leader may be far behind, and must not turn away the one that would bring it up to date.
  const auto leads = [&](const ServerInfo& one) { return one.rpc_address == core.leader_address && core.reaches(one); };
  const bool current = core.leader || std::ranges::any_of(core.servers, leads);
  if (!current || snapshot.item_index(tables::kMembers) == 0) return {};

  if (!member.present()) return {Code::kDenied, "the servers have no record of this member"};
  if (as_server && !member.is_server()) return {Code::kDenied, "this member was demoted to a client"};
  if (peer.false_node) return {Code::kDenied, "this agent does not have the secret of the node that it names"};
  return {};
}

}  // namespace steppe::server
