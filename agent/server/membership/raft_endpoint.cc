#include "agent/server/membership/raft_endpoint.h"

#include <algorithm>
#include <format>

#include "agent/endpoint/harms.h"
#include "agent/schema/agent.pb.h"
#include "agent/schema/cluster.pb.h"
#include "agent/schema/codec.h"
#include "agent/schema/log.pb.h"
#include "agent/server/core/core.h"
#include "agent/server/core/item_batch.h"
#include "agent/server/membership/federation.h"
#include "agent/state/tables/tables.h"
#include "init/base/text.h"
#include "init/base/version.h"

namespace steppe::server {

using endpoint::Method;
using endpoint::Outcome;

namespace {

constexpr std::string_view kAutopilot = "autopilot";

const ServerInfo* find_peer(const std::vector<ServerInfo>& servers, const schema::RaftPeerRequest& request) {
  for (const ServerInfo& server : servers) {
    if (request.id().empty() ? server.rpc_address == request.address() : server.id == request.id()) return &server;
  }
  return nullptr;
}

endpoint::Failure no_such_peer(const schema::RaftPeerRequest& request, int status) {
  const bool by_id = !request.id().empty();
  return {status, Code::kInvalid,
          std::format("{} \"{}\" was not found in the Raft configuration", by_id ? "id" : "address",
                      by_id ? request.id() : request.address())};
}

schema::Harms harms_without(const std::vector<MemberHealth>& servers, const ServerInfo& leaving) {
  size_t voters = 0, answering = 0;
  for (const MemberHealth& one : servers) {
    if (!one.voter || one.server.id == leaving.id) continue;
    ++voters;
    if (!one.unreachable_for) ++answering;
  }
  if (answering > voters / 2) return {};
  return {schema::make_harm(
      schema::HarmKind::kLoseQuorum, leaving.name,
      std::format("Without {}, only {} of {} servers would answer, which is no quorum. Remove the dead ones first.",
                  leaving.name, answering, voters))};
}

}  // namespace

io::Task<Outcome<>> RaftEndpoint::configuration(const schema::EmptyRequest&, const Call&,
                                                schema::RaftConfigurationReply& reply) {
  const raft::ConfState members = replica_.members();
  const ServerInfo* leader = replica_.leader();
  for (const auto* list : {&members.voters, &members.learners}) {
    for (const raft::PeerId id : *list) {
      const ServerInfo* known = find_raft_member(replica_.servers(), id);
      schema::RaftServer& server = *reply.add_servers();
      server.set_id(known == nullptr ? std::to_string(id) : known->id);
      server.set_node(known == nullptr ? "(unknown)" : known->name + "." + known->region);
      if (known != nullptr) server.set_address(known->rpc_address);
      server.set_leader(known != nullptr && leader != nullptr && known->id == leader->id);
      server.set_voter(list == &members.voters);
      server.set_raft_protocol("3");
    }
  }
  reply.set_index(replica_.snapshot().item_index(tables::kServers));
  co_return Outcome<>();
}

io::Task<Outcome<>> RaftEndpoint::remove_peer(const schema::RaftPeerRequest& request, const Call&,
                                              schema::GenericReply&) {
  if (!request.address().empty())
    co_return endpoint::bad_request("Removing a peer by address is not supported in the current raft protocol version");
  if (request.id().empty()) co_return endpoint::bad_request("Must specify the peer's ID to remove");
  const std::vector<ServerInfo> servers = replica_.servers();
  const ServerInfo* peer = find_peer(servers, request);
  if (peer == nullptr) co_return no_such_peer(request, 500);
  if (peer->id != replica_.own().id)  // The leader is refused in any case.
    STEPPE_CO_TRY_VOID(endpoint::require_consent(request.write(), harms_without(replica_.member_health(), *peer)));
  co_return co_await replica_.remove(*peer);
}

io::Task<Outcome<>> RaftEndpoint::transfer(const schema::RaftPeerRequest& request, const Call&,
                                           schema::RaftTransferReply& reply) {
  if (request.id().empty() == request.address().empty()) {
    co_return endpoint::bad_request(request.id().empty() ? "must specify id or address"
                                                         : "must specify either id or address");
  }
  const std::vector<ServerInfo> servers = replica_.servers();
  const ServerInfo* to = find_peer(servers, request);
  if (to == nullptr) co_return no_such_peer(request, 400);
  const ServerInfo* from = find_server(servers, replica_.identity().id);
  if (from != nullptr) {
    reply.mutable_from()->set_id(from->id);
    reply.mutable_from()->set_address(from->rpc_address);
  }
  reply.mutable_to()->set_id(to->id);
  reply.mutable_to()->set_address(to->rpc_address);
  reply.set_noop(from != nullptr && from->id == to->id);
  if (reply.noop()) co_return Outcome<>();
  co_return co_await replica_.hand_over(*to);
}

io::Task<Outcome<>> RaftEndpoint::health(const schema::EmptyRequest&, const Call&, schema::AgentReply& reply) {
  schema::AutopilotHealth health;
  const std::vector<MemberHealth> members = replica_.member_health();
  const raft::Term term = replica_.metrics().engine.term;
  health.set_healthy(true);
  for (const MemberHealth& member : members) {
    const ServerInfo& server = member.server;
    auto& [was_healthy, since] = stable_since_[server.id];
    if (since == 0 || was_healthy != member.healthy) since = loop_.wall().unix_ns;
    was_healthy = member.healthy;
    schema::ServerHealth& out = *health.add_servers();
    out.set_id(server.id);
    out.set_name(member_name(server));
    out.set_address(server.rpc_address);
    out.set_serf_status(member.unreachable_for ? "failed" : "alive");
    out.set_version(std::string(kNomadVersion));
    out.set_leader(server.id == replica_.identity().id);
    out.set_last_contact(format_duration(std::chrono::floor<std::chrono::milliseconds>(member.last_contact)));
    out.set_last_term(term);
    out.set_last_index(member.last_index);
    out.set_healthy(member.healthy);
    out.set_voter(member.voter);
    out.set_stable_since(since);
    if (member.voter) health.add_voters(server.id);
    if (!member.healthy) health.set_healthy(false);
  }
  health.set_leader(replica_.identity().id);
  health.set_failure_tolerance(failure_tolerance(members, replica_.members().voters.size()));
  reply.set_content_type("application/json");
  reply.set_http_status(health.healthy() ? 200 : 429);
  reply.set_body(schema::write_json(health));
  co_return Outcome<>();
}

io::Task<Outcome<>> RaftEndpoint::get_autopilot(const schema::EmptyRequest&, const Call&,
                                                schema::AutopilotConfiguration& reply) {
  reply = autopilot_config(replica_.snapshot(), replica_.configured_autopilot());
  co_return Outcome<>();
}

io::Task<Outcome<>> RaftEndpoint::set_autopilot(const schema::AutopilotSetRequest& request, const Call&,
                                                schema::AutopilotSetReply& reply) {
  schema::AutopilotConfiguration config = request.config();
  for (const auto& [name, text] :
       {std::pair<std::string_view, const std::string&>{"LastContactThreshold", config.last_contact_threshold()},
        {"ServerStabilizationTime", config.server_stabilization_time()}}) {
    if (!text.empty() && !parse_duration(text).ok())
      co_return endpoint::bad_request(
          std::format("Error parsing autopilot config: {} \"{}\" is no duration, such as 10s", name, text));
  }
  config.clear_create_index();
  config.clear_modify_index();
  ItemBatch batch;
  batch.put(tables::kAutopilot, kAutopilot, config);
  if (request.has_cas()) batch.if_index(request.cas());
  auto done = co_await batch.commit(replica_.core());
  // Only one that was compared can fail by it.
  if (!done.ok() && !request.has_cas()) co_return std::move(done).error();
  reply.set_updated(done.ok());
  co_return Outcome<>();
}

io::Task<Outcome<>> RaftEndpoint::join_others(const schema::ServerJoinOthersRequest& request, const Call&,
                                              schema::ServerJoinOthersReply& reply) {
  if (request.address().empty()) co_return endpoint::bad_request("missing address to join");
  std::vector<connections::ServerAddress> others;
  for (const std::string& text : request.address()) {
    auto address = connections::ServerAddress::parse(text, 4648);
    if (!address.ok()) co_return endpoint::bad_request(address.error().message());
    others.push_back(*std::move(address));
  }
  const Replica::Joined joined = co_await replica_.join_others(std::move(others));
  reply.set_num_joined(joined.count);
  reply.set_error(joined.error);
  co_return Outcome<>();
}

io::Task<Outcome<>> RaftEndpoint::force_leave(const schema::ServerForceLeaveRequest& request, const Call&,
                                              schema::GenericReply&) {
  if (request.node().empty()) co_return endpoint::bad_request("missing node to force leave");
  const std::vector<ServerInfo> servers = replica_.servers();
  // A name may be that of a dead server and of its replacement.
  const ServerInfo* alive = nullptr;
  bool removed = false;
  for (const ServerInfo& server : servers) {
    if (request.node() != server.name && request.node() != member_name(server)) continue;
    if (replica_.reaches(server)) {
      alive = &server;
      continue;
    }
    STEPPE_CO_TRY_VOID(co_await replica_.remove(server));
    removed = true;
  }
  if (removed) co_return Outcome<>();
  if (alive != nullptr) {
    co_return endpoint::rpc_error(
        std::format("{} is alive: stop it first, or remove it by its id: operator raft remove-peer -peer-id={}",
                    request.node(), alive->id));
  }
  // A name that nobody knows is no error: autopilot may have been faster, and scripts repeat themselves.
  STEPPE_CO_TRY_VOID(co_await replica_.federation().force_leave(request.node()));
  co_return Outcome<>();
}

io::Task<Outcome<>> RaftEndpoint::finalize(const schema::ClusterFinalizeRequest&, const Call&, schema::GenericReply&) {
  return replica_.finalize();
}

void RaftEndpoint::add_methods(endpoint::Dispatcher& dispatcher) {
  const auto add = [&]<Method M>(auto member) {
    dispatcher.add<M>(loop_, [this, member](const auto& request, const Call& call, auto& reply) {
      return (this->*member)(request, call, reply);
    });
  };
  add.operator()<Method::kOperatorRaftGetConfiguration>(&RaftEndpoint::configuration);
  add.operator()<Method::kOperatorClusterFinalize>(&RaftEndpoint::finalize);
  add.operator()<Method::kOperatorRaftRemovePeerByID>(&RaftEndpoint::remove_peer);
  add.operator()<Method::kServerLeave>(&RaftEndpoint::remove_peer);
  add.operator()<Method::kOperatorTransferLeadershipToPeer>(&RaftEndpoint::transfer);
  add.operator()<Method::kOperatorServerHealth>(&RaftEndpoint::health);
  add.operator()<Method::kOperatorAutopilotGetConfiguration>(&RaftEndpoint::get_autopilot);
  add.operator()<Method::kOperatorAutopilotSetConfiguration>(&RaftEndpoint::set_autopilot);
  add.operator()<Method::kServerJoinOthers>(&RaftEndpoint::join_others);
  add.operator()<Method::kServerForceLeave>(&RaftEndpoint::force_leave);
  snapshots_.add_methods(dispatcher);
}

}  // namespace steppe::server
