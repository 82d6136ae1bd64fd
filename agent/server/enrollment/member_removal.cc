#include "agent/server/enrollment/member_removal.h"

#include <algorithm>
#include <format>

#include "agent/schema/rpc.pb.h"
#include "agent/server/content/rows.h"
#include "agent/server/enrollment/member_sweep.h"
#include "agent/server/nodes/node_harms.h"
#include "init/base/text.h"

namespace steppe::server {
namespace {

using endpoint::Outcome;

constexpr Duration kLongestSilence = std::chrono::seconds(1);  // of a server that counts towards the quorum

// Returns the other voters, or else an automatic server that would get the vote.
std::vector<MemberHealth> voters_without(const std::vector<MemberHealth>& servers, const ServerInfo& leaving) {
  std::vector<MemberHealth> staying = servers;
  std::erase_if(staying, [&](const MemberHealth& one) { return !one.voter || one.server.id == leaving.id; });

  for (const MemberHealth& one : servers) {
    if (staying.empty() && !one.voter && one.server.as_needed && one.stable_for) staying.push_back(one);
  }
  return staying;
}

io::Task<Outcome<>> mark_removed(Replica& replica, std::string id) {
  Core& core = replica.core();
  STEPPE_CO_TRY([[maybe_unused]] const io::Permits::Held turn, co_await core.member_changes.take());
  StoredMember member = find_member(core.store.snapshot(), id);
  if (!member.present()) co_return Outcome<>();

  // The node of the first server is found by its seat.
  record_server_node(core, member.row);
  STEPPE_CO_TRY_VOID(co_await release_seat(replica, member.row));

  MemberChange change(core);
  change.remove(member);
  STEPPE_CO_TRY_VOID(co_await change.commit());
  core.log.warn("a member is removed", {{"name", member.row.name()}, {"id", id}});
  co_return Outcome<>();
}

}  // namespace

Outcome<> check_quorum_without(const std::vector<MemberHealth>& servers, const ServerInfo& leaving) {
  if (servers.size() <= 1) {
    return endpoint::bad_request(std::format(
        "{} is the last server: first make another member one, with `steppe cluster member promote`", leaving.name));
  }

  const std::vector<MemberHealth> staying = voters_without(servers, leaving);
  if (staying.empty()) {
    return endpoint::bad_request(std::format(
        "{} is the last server with a vote: wait until `steppe operator raft list-peers` shows another", leaving.name));
  }

  std::vector<std::string> silent;
  for (const MemberHealth& one : staying) {
    if (one.unreachable_for || one.last_contact > kLongestSilence) silent.push_back(one.server.name);
  }
  if (staying.size() - silent.size() > staying.size() / 2) return {};
  return endpoint::bad_request(std::format("without {} the servers would have no quorum: first start or remove {}",
                                           leaving.name, join(silent, " and ")));
}

Outcome<> check_departure(Replica& replica, const schema::ClusterMember& member) {
  const std::optional<ServerInfo> seat = seat_of_member(replica.core(), member);
  if (!seat) return {};
  const std::vector<MemberHealth> servers = replica.member_health();
  STEPPE_TRY_VOID(check_quorum_without(servers, *seat));

  // Nothing more can be fetched from a server that is down.
  const auto is_down = [&](const MemberHealth& one) { return one.server.id == seat->id && one.unreachable_for; };
  if (std::ranges::any_of(servers, is_down) || content::has_content_without(replica.snapshot(), seat->id)) return {};
  return endpoint::bad_request(std::format(
      "no server but {} has all pushed images and artifacts yet: try again when another has fetched them", seat->name));
}

schema::Harms harms_of_departure(Core& core, const schema::ClusterMember& member) {
  schema::Harms harms;
  for (const NodeId& node : nodes_of_member(core, member))
    std::ranges::move(harms_of_removal(core.store.snapshot(), node, nullptr), std::back_inserter(harms));
  return harms;
}

io::Task<Outcome<>> release_seat(Replica& replica, schema::ClusterMember member) {
  const std::optional<ServerInfo> seat = seat_of_member(replica.core(), member);
  if (!seat) co_return Outcome<>();

  // A server that has just lost its power still looks reachable, until it has been silent for a while.
  STEPPE_CO_TRY_VOID(check_departure(replica, member));
  STEPPE_CO_TRY_VOID(co_await io::sleep_for(replica.core().loop, 2 * kLongestSilence, {}));
  if (!replica.leading()) co_return endpoint::no_cluster_leader();

  const std::vector<MemberHealth> servers = replica.member_health();
  STEPPE_CO_TRY_VOID(check_quorum_without(servers, *seat));
  if (seat->id != replica.own().id) co_return co_await replica.remove(*seat);

  const std::vector<MemberHealth> staying = voters_without(servers, *seat);
  const auto next = std::ranges::min_element(
      staying, {}, [](const MemberHealth& one) { return std::pair(!one.healthy, one.last_contact); });
  STEPPE_CO_TRY_VOID(co_await replica.hand_over(next->server));
  co_return endpoint::rpc_error(
      std::format("{} has handed its leadership to {}: repeat the request", seat->name, next->server.name));
}

io::Task<Outcome<>> remove_member(Replica& replica, std::string id) {
  STEPPE_CO_TRY_VOID(co_await mark_removed(replica, id));

  const StoredMember member = find_member(replica.snapshot(), id);
  if (member.row.replaced()) co_return Outcome<>();
  co_return co_await purge_member_nodes(replica.core(), member.row);
}

}  // namespace steppe::server
