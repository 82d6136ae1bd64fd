// The members of the cluster: rows of the state, which the leader brings into Raft's configuration one by one.
#include <algorithm>
#include <format>

#include "agent/schema/cluster.pb.h"
#include "agent/schema/log.pb.h"
#include "agent/server/core/core.h"
#include "agent/server/core/item_batch.h"
#include "agent/server/core/led.h"
#include "agent/server/keyring/key_keeper.h"
#include "agent/server/keyring/members.h"
#include "agent/server/membership/replica.h"
#include "agent/server/membership/server_selection.h"
#include "agent/server/migrations/migrations.h"
#include "agent/state/tables/tables.h"

namespace steppe::server {

using endpoint::Method;
using endpoint::Outcome;

namespace {

constexpr Duration kLookSoon = std::chrono::milliseconds(20);
constexpr Duration kHurry = std::chrono::seconds(1);  // after a change of the servers: the next step often follows
constexpr Duration kWaitsForPlace = std::chrono::minutes(3);  // a machine that does asks each minute
constexpr Duration kChangeTimeout = std::chrono::seconds(10);  // of the members, or of the leader
constexpr Duration kAnnounce = std::chrono::seconds(2);

void put_server(ItemBatch& batch, const ServerInfo& server) {
  schema::ServerRecord record;
  fill_record(server, record);
  if (server.raft_id >= kFirstAssignedRaftId) record.clear_raft_id();  // the row's index says it
  batch.put(tables::kServers, server.id, record);
}

}  // namespace

// The leader's own row may be from before its upgrade.
const ServerInfo* Replica::server_too_old_for(uint32_t version) const {
  const auto found = std::ranges::find_if(servers(), [&](const ServerInfo& server) {
    return server.id != own_.id && server.newest_cluster_version < version;
  });
  return found == servers().end() ? nullptr : &*found;
}

// Nothing that an older program cannot read is written before each server has a newer one.
io::Task<Outcome<>> Replica::raise_version(uint32_t version) {
  Core& core = server_->core();
  if (core.store.snapshot().cluster_version() >= version) co_return Outcome<>();
  if (const ServerInfo* old = server_too_old_for(version))
    co_return endpoint::rpc_error(
        std::format("{} runs a program that is too old for cluster version {}", old->name, version));

  schema::LogClusterVersion command;
  command.set_version(version);
  STEPPE_CO_TRY_VOID(co_await core.commands.request(schema::LOG_CLUSTER_VERSION, command));
  parts_.logger.info("the cluster version was raised: older programs cannot read this server's data any more",
                     {{"version", version}});
  co_return Outcome<>();
}

// Needs no `finalize`, since the previous release can run on all that it writes.
io::Task<Outcome<>> Replica::bring_up_to_date() {
  STEPPE_CO_TRY_VOID(co_await write_founders());
  if (server_too_old_for(state::kPreviousReleaseClusterVersion) == nullptr)
    STEPPE_CO_TRY_VOID(co_await raise_version(state::kPreviousReleaseClusterVersion));
  co_return co_await migrations::run_pending(server_->core());
}

io::Task<Outcome<>> Replica::finalize() {
  for (const ServerInfo& server : servers()) {
    if (server.newest_cluster_version <= state::newest_cluster_version()) continue;
    co_return endpoint::rpc_error(
        std::format("{} runs a newer program than {}, which leads: upgrade that one as well", server.name, own_.name));
  }
  STEPPE_CO_TRY_VOID(co_await write_founders());
  co_return co_await raise_version(state::newest_cluster_version());
}

// The first rows: the cluster and those that founded it.
io::Task<Outcome<>> Replica::write_founders() {
  Core& core = server_->core();
  if (core.store.snapshot().item(tables::kClusterRecord, "cluster")) co_return Outcome<>();
  STEPPE_CO_TRY_VOID(co_await raise_version(identity_.older ? state::kPreviousReleaseClusterVersion
                                                            : state::newest_cluster_version()));
  ItemBatch batch;
  schema::ClusterRecord cluster;
  cluster.set_id(identity_.cluster_id);
  batch.put(tables::kClusterRecord, "cluster", cluster).if_index(0);
  for (const ServerInfo& founder : identity_.servers) put_server(batch, founder);
  if (!identity_.older) batch.add(migrations::all_done());
  STEPPE_CO_TRY_VOID(co_await batch.commit(core));
  co_return Outcome<>();
}

io::Task<Outcome<>> Replica::tend_members(DutyPass& pass) {
  if (pass.is_first) co_await forget_slices();

  if (pass.stop.stop_requested()) co_return Outcome<>();
  STEPPE_CO_TRY_VOID(co_await write_founders());
  const Outcome<> up_to_date = co_await bring_up_to_date();
  if (pass.stop.stop_requested()) co_return Outcome<>();

  const bool settled = co_await follow_rows();
  if (settled) co_await steer();
  else hurry_until_ = parts_.loop.now() + kHurry;
  (void)co_await keys_->tend();

  if (parts_.loop.now() < hurry_until_) pass.again_in(kLookSoon);
  co_return up_to_date;
}

io::Task<void> Replica::steer() {
  const bool waits = waiting_ && parts_.loop.now() - *waiting_ < kWaitsForPlace;
  const std::optional<AutopilotStep> step =
      next_autopilot_step(member_health(), autopilot_rules(snapshot(), joining_.autopilot),
                          waits ? Vacancy::kMachineWaits : Vacancy::kNobodyWaits);
  if (!step) co_return co_await dismiss_one_too_many();
  if (step->kind == AutopilotStep::Kind::kPromote) {
    co_return co_await change_member({raft::ChangeType::kAddVoter, step->server.raft_id},
                                     std::format("{} votes", step->server.name));
  }
  parts_.logger.info("autopilot removes a server", {{"server", step->server.name}, {"why", step->why}});
  const Outcome<> removed = co_await strike_out(step->server);
  if (removed.ok()) (void)co_await follow_rows();
  else parts_.logger.warn("a dead server is not removed", {{"server", step->server.name}, {"error", removed.error()}});
}

bool Replica::all_vote(const std::vector<ServerInfo>& rows) const {
  const raft::ConfState now = members();
  return now.voters.size() == rows.size() && std::ranges::all_of(rows, [&](const ServerInfo& server) {
           return reaches(server) && std::ranges::contains(now.voters, server.raft_id);
         });
}

io::Task<void> Replica::dismiss_one_too_many() {
  const ServerInfo* spare = one_too_many(servers(), joining_.target, own_.id);
  if (spare == nullptr || servers() != stored_servers(snapshot()) || !all_vote(servers())) co_return;
  const Outcome<> removed = co_await strike_out(*spare);
  if (!removed.ok()) parts_.logger.warn("a server that is not needed stays one", {{"error", removed.error()}});
}

// Who was removed may be elected before Raft's members are without it. Only another leader can take it out.
void Replica::leave_to_another(const std::vector<ServerInfo>& rows) {
  const raft::ConfState members = node_->members();
  const raft::NodeMetrics metrics = node_->metrics();
  const raft::PeerProgress* next = nullptr;
  for (const raft::PeerProgress& peer : metrics.peers) {
    const bool fits = peer.recently_active && std::ranges::contains(members.voters, peer.peer) &&
                      find_raft_member(rows, peer.peer) != nullptr;
    if (fits && (next == nullptr || peer.match > next->match)) next = &peer;
  }
  if (next != nullptr) (void)node_->transfer_leader(next->peer);
}

// Raft's configuration follows the rows, one change at a time: a new server begins as a learner. True: there was nothing to do.
io::Task<bool> Replica::follow_rows() {
  const std::vector<ServerInfo> rows = stored_servers(snapshot());
  const raft::ConfState members = node_->members();
  if (rows.empty() || !members.voters_outgoing.empty()) co_return false;
  if (find_server(rows, own_.id) == nullptr) {
    leave_to_another(rows);
    co_return false;
  }
  for (const ServerInfo& server : rows) {
    if (std::ranges::contains(members.voters, server.raft_id) ||
        std::ranges::contains(members.learners, server.raft_id))
      continue;
    co_await change_member({raft::ChangeType::kAddLearner, server.raft_id}, std::format("{} learns", server.name));
    co_return false;
  }
  for (const auto* list : {&members.voters, &members.learners}) {
    for (const raft::PeerId id : *list) {
      if (find_raft_member(rows, id) != nullptr) continue;
      co_await change_member({raft::ChangeType::kRemove, id}, std::format("raft member {} is removed", id));
      co_return false;
    }
  }
  co_return true;
}

io::Task<void> Replica::change_member(raft::ConfChange::Single change, std::string what) {
  raft::ConfChange one;
  one.changes = {change};
  const Result<raft::Index> done =
      co_await node_->change_members(std::move(one), io::Deadline::in(parts_.loop, paced(kChangeTimeout)));
  if (done.ok()) parts_.logger.info("the servers change", {{"what", what}});
  else parts_.logger.warn("the servers do not change", {{"what", what}, {"error", done.error()}});
}

io::Task<Outcome<>> Replica::answer_join(const schema::ServerJoinRequest& request, const Call& call,
                                         schema::ServerJoinReply& reply) {
  Core& core = server_->core();
  if (!core.leader) STEPPE_CO_TRY_VOID(co_await wait_to_lead(core, call.deadline()));
  ServerInfo server = server_info(request.server());
  if (!Uuid::parse(server.id).ok() || server.rpc_address.empty())
    co_return endpoint::bad_request("a server needs an id and an address");
  if (server.region != own_.region)
    co_return endpoint::rpc_error(
        std::format("it is of region \"{}\", this cluster of \"{}\"", server.region, own_.region));
  if (server.newest_cluster_version < core.store.snapshot().cluster_version()) {
    co_return endpoint::rpc_error(
        std::format("its program {} is too old for this cluster: start a newer one", server.version));
  }
  STEPPE_CO_TRY_VOID(co_await write_founders());
  const std::vector<ServerInfo> before = stored_servers(snapshot());
  const ServerInfo* known = find_server(before, server.id);
  if (yielding_) co_return endpoint::no_cluster_leader();
  if (known == nullptr) STEPPE_CO_TRY_VOID(check_new_server(core, server));
  const bool replaces = std::ranges::any_of(before, [&](const ServerInfo& old) {
    return !reaches(old) && (old.rpc_address == server.rpc_address || old.name == server.name);
  });
  const bool needed = (replaces && before.size() <= joining_.target) || before.size() < joining_.target ||
                      (all_vote(before) && needs_as_server(before, joining_.target, server));
  if (known == nullptr && server.as_needed && !needed) {
    waiting_ = parts_.loop.now();
    reply.set_enough(true);
    for (const ServerInfo& one : before) fill_record(one, *reply.add_servers());
    co_return Outcome<>();
  }
  if (known == nullptr && std::ssize(before) >= kMostServers)
    co_return endpoint::rpc_error(
        std::format("a cluster has at most {} servers: make this one a client", kMostServers));
  if (known != nullptr) server.raft_id = known->raft_id;
  else server.raft_id = 0;
  if (known == nullptr || *known != server) {
    ItemBatch batch;
    put_server(batch, server);
    STEPPE_CO_TRY_VOID(co_await batch.commit(core));
    parts_.logger.info(known == nullptr ? "a server joins" : "a server has changed",
                       {{"server", server.name}, {"address", server.rpc_address}});
  }
  const std::vector<ServerInfo> now = stored_servers(snapshot());
  const ServerInfo* joined = find_server(now, server.id);
  if (joined == nullptr) co_return endpoint::rpc_error("it was removed at once");
  reply.set_cluster_id(identity_.cluster_id);
  reply.set_raft_id(joined->raft_id);
  for (const ServerInfo& one : now) fill_record(one, *reply.add_servers());
  co_return Outcome<>();
}

// The others know this server by its row: a new address, name or program is told to the leader.
io::Task<void> Replica::announce() {
  while (!scope_.token().stop_requested()) {
    (void)co_await io::sleep_for(parts_.loop, kAnnounce, scope_.token());
    const std::vector<ServerInfo> rows = stored_servers(snapshot());
    const ServerInfo* row = find_server(rows, own_.id);
    const ServerInfo* leader = this->leader();
    if (row == nullptr || *row == own_ || leader == nullptr) continue;
    schema::ServerJoinRequest request;
    fill_record(own_, *request.mutable_server());
    const io::Deadline soon = io::Deadline::in(parts_.loop, paced(kChangeTimeout), scope_.token());
    if (leader->id == own_.id) {
      ItemBatch batch;
      put_server(batch, own_);
      (void)co_await batch.commit(server_->core());
    } else if (const connections::ConnectionPtr there = parts_.conn_pool.server(leader->id); there != nullptr) {
      (void)co_await there->caller->call<Method::kServerJoin>(request, {.home = &parts_.loop, .deadline = soon});
    }
  }
}

raft::ConfState Replica::members() const { return node_ == nullptr ? raft::ConfState() : node_->members(); }

bool Replica::reaches(const ServerInfo& server) const { return server_->core().reaches(server); }

io::Task<Outcome<>> Replica::request(uint32_t log_type, const google::protobuf::Message& command) {
  STEPPE_CO_TRY_VOID(co_await server_->core().commands.request(log_type, command));
  co_return Outcome<>();
}

io::Task<Outcome<>> Replica::strike_out(ServerInfo server) {
  if (servers().size() == 1) co_return endpoint::rpc_error("it is the only server");
  if (server.id == identity_.id)
    co_return endpoint::rpc_error(
        "it is the leader: hand the leadership over first (operator raft transfer-leadership)");
  STEPPE_CO_TRY_VOID(co_await ItemBatch().erase(tables::kServers, server.id).commit(server_->core()));
  parts_.logger.warn("a server is removed", {{"server", server.name}, {"id", server.id}});
  co_return Outcome<>();
}

io::Task<Outcome<>> Replica::remove(ServerInfo server) {
  STEPPE_CO_TRY_VOID(co_await strike_out(server));
  // Raft's configuration follows the rows within moments.
  const MonoTime limit = parts_.loop.now() + paced(kChangeTimeout);
  const auto gone = [&] {
    return !std::ranges::contains(members().voters, server.raft_id) &&
           !std::ranges::contains(members().learners, server.raft_id);
  };
  while (!gone() && parts_.loop.now() < limit)
    STEPPE_CO_TRY_VOID(co_await io::sleep_for(parts_.loop, std::chrono::milliseconds(50), scope_.token()));
  if (!gone()) co_return endpoint::rpc_error("it is written down as removed; the others have not agreed on it yet");
  co_return Outcome<>();
}

io::Task<Outcome<>> Replica::hand_over(ServerInfo to) {
  // The second automatic server has no vote until it is needed.
  const auto waits_for_vote = [&](const MemberHealth& one) {
    return one.server.id == to.id && !one.voter && one.stable_for;
  };
  if (to.as_needed && members().voters.size() == 1 && std::ranges::any_of(member_health(), waits_for_vote))
    co_await change_member({raft::ChangeType::kAddVoter, to.raft_id}, std::format("{} votes", to.name));

  if (!std::ranges::contains(members().voters, to.raft_id))
    co_return endpoint::rpc_error(std::format("{} has no vote yet", to.name));
  STEPPE_CO_TRY_VOID(node_->transfer_leader(to.raft_id));
  const MonoTime limit = parts_.loop.now() + paced(kChangeTimeout);
  while (parts_.loop.now() < limit) {
    if (const ServerInfo* now = leader(); now != nullptr && now->id == to.id) co_return Outcome<>();
    STEPPE_CO_TRY_VOID(co_await io::sleep_for(parts_.loop, std::chrono::milliseconds(20), scope_.token()));
  }
  co_return endpoint::rpc_error(std::format("{} did not take over in time", to.name));
}

}  // namespace steppe::server
