// Whether this server can serve, how the leader sees the others, and what clients compare their history with.
#include <algorithm>
#include <format>

#include "agent/schema/nodes.pb.h"
#include "agent/server/core/core.h"
#include "agent/server/core/query.h"
#include "agent/server/membership/replica.h"
#include "agent/server/membership/restored_clusters.h"

namespace steppe::server {
namespace {

constexpr Duration kLookForTrouble = std::chrono::milliseconds(500);
constexpr Duration kLongestLag = std::chrono::seconds(5);
// An answer that is less late does not restart server_stabilization_time: on a busy machine no server would ever get its vote.
constexpr Duration kHiccup = std::chrono::seconds(1);

// How long `holds` has been true.
std::optional<Duration> streak_of(std::optional<MonoTime>& since, bool holds, MonoTime now) {
  if (!holds) since.reset();
  else if (!since) since = now;
  return since.transform([now](MonoTime began) { return now - began; });
}

}  // namespace

std::string Replica::trouble() const {
  if (node_ != nullptr && node_->starved()) return node_->starved()->message();
  if (node_ != nullptr && node_->stalled()) return "the disk of the data directory does not answer";
  const ServerInfo* leader = this->leader();
  const bool own = leader != nullptr && leader->id == own_.id;
  if (leader == nullptr || yielding_ || (own ? !wanted_ : !reaches(*leader)))
    return endpoint::no_cluster_leader().message();
  if (!own && (node_->applied() == 0 || node_->lag() > paced(kLongestLag)))
    return "this server is behind the leader's log";
  return {};
}

// Once for each time of trouble: where no server is better off, the clients come back and stay.
io::Task<void> Replica::watch_trouble() {
  std::optional<MonoTime> since;
  bool released = false;
  while ((co_await io::sleep_for(parts_.loop, kLookForTrouble, scope_.token())).ok()) {
    core().heartbeats.set_extra_grace(paced(Duration::zero()));

    // /v1/status/leader names no leader that cannot commit. A sole server still commits the stop of a job.
    if (established_ && wanted_) server_->set_leader(node_->starved() && servers().size() > 1 ? "" : own_.rpc_address);
    const std::string why = servers().size() > 1 ? trouble() : std::string();
    const std::optional<Duration> lasts = streak_of(since, !why.empty(), parts_.loop.now());
    if (!lasts) released = false;
    if (!lasts || *lasts < paced(joining_.release_clients_after) || std::exchange(released, true)) continue;
    if (const size_t count = parts_.conn_pool.release_clients(); count != 0)
      parts_.logger.warn("this server cannot serve: its clients are sent to others",
                         {{"why", why}, {"clients", count}});
  }
}

std::vector<MemberHealth> Replica::member_health() {
  const AutopilotRules rules = autopilot_rules(snapshot(), joining_.autopilot);
  const raft::ConfState conf = members();
  const raft::NodeMetrics raft = metrics();
  const MonoTime now = parts_.loop.now();
  std::vector<ServerInfo> rows = stored_servers(snapshot());
  if (rows.empty()) rows = servers();
  std::erase_if(streaks_, [&](const auto& entry) { return find_server(rows, entry.first) == nullptr; });
  std::vector<MemberHealth> out;
  for (const ServerInfo& server : rows) {
    MemberHealth& member = out.emplace_back();
    member.server = server;
    // One that has moved may be replaced at its new address before its row has that.
    if (const ServerInfo* met = find_server(servers(), server.id)) member.server.rpc_address = met->rpc_address;
    member.voter = std::ranges::contains(conf.voters, server.raft_id);
    member.delays = node_->readings_of(server.raft_id);
    bool follows = false;
    if (server.id == own_.id) {
      member.last_index = raft.engine.last_index;
      follows = !node_->starved() && !node_->stalled();
    } else if (const auto peer = std::ranges::find(raft.peers, server.raft_id, &raft::PeerProgress::peer);
               peer != raft.peers.end()) {
      const std::optional<Duration> overdue = node_->overdue(server.raft_id);
      member.last_index = peer->match;
      member.last_contact = overdue.value_or(Duration::zero());
      const uint64_t trailing = raft.engine.commit - std::min(raft.engine.commit, peer->match);
      follows = overdue && reaches(server) && peer->match != 0 && trailing <= rules.max_trailing_logs;
    }
    member.healthy = follows && member.last_contact <= rules.last_contact_threshold;
    const bool keeps_up = follows && member.last_contact <= std::max(rules.last_contact_threshold, paced(kHiccup));
    Streak& streak = streaks_[server.id];
    member.unreachable_for = streak_of(streak.unreachable, !reaches(server), now);
    member.stable_for = streak_of(streak.stable, keeps_up, now);
  }
  return out;
}

io::Task<endpoint::Outcome<>> Replica::answer_history(const schema::NodeHistoryRequest& request, const Call&,
                                                      schema::NodeHistoryReply& reply) {
  const state::Snapshot state = snapshot();
  STEPPE_CO_TRY(const Uuid id, parse_id("node", request.node_id()));
  const auto node = state.node(NodeId(id));
  if (!node || !node->proves(request.secret_id())) co_return endpoint::Failure(500, Code::kNotFound, "node not found");
  reply.set_cluster_id(identity_.cluster_id);
  for (std::string& cluster : replaced_clusters()) reply.add_replaces(std::move(cluster));
  for (std::string& cluster : restored_clusters(state)) reply.add_replaces(std::move(cluster));
  reply.set_restored_index(state.restored_index());
  for (const std::string& text : request.alloc_ids()) {
    if (const auto alloc = AllocId::parse(text); alloc.ok() && state.alloc(*alloc)) reply.add_known(text);
  }
  set_meta(core(), state.index(), reply.mutable_meta());
  co_return endpoint::Outcome<>();
}

}  // namespace steppe::server
