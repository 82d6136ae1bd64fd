#include "agent/server/membership/raft_endpoint.h"

#include <algorithm>
#include <format>

#include "agent/schema/agent.pb.h"
#include "agent/schema/cluster.pb.h"
#include "agent/schema/codec.h"
#include "agent/schema/log.pb.h"
#include "agent/server/core/core.h"
#include "agent/server/membership/federation.h"
#include "init/base/text.h"
#include "init/base/version.h"

namespace steppe::server {

using endpoint::Method;
using endpoint::Outcome;

namespace {

constexpr std::string_view kAutopilot = "autopilot";
constexpr uint64_t kCloseToTheEnd = 250;  // MaxTrailingLogs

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

}  // namespace

schema::AutopilotConfiguration autopilot_config(const state::Snapshot& snapshot) {
  schema::AutopilotConfiguration out;
  if (const auto stored = snapshot.item(state::kClusterItems, kAutopilot);
      stored && out.ParseFromString(stored->value())) {
    out.set_create_index(stored->create_index());
    out.set_modify_index(stored->modify_index());
    return out;
  }
  out.set_cleanup_dead_servers(true);
  out.set_last_contact_threshold("200ms");
  out.set_max_trailing_logs(kCloseToTheEnd);
  out.set_server_stabilization_time("10s");
  return out;
}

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
  reply.set_index(replica_.snapshot().item_index(state::kServerItems));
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
  const raft::ConfState members = replica_.members();
  const raft::NodeMetrics metrics = replica_.metrics();
  int64_t healthy_voters = 0;
  health.set_healthy(true);
  for (const ServerInfo& server : replica_.servers()) {
    const bool own = server.id == replica_.identity().id;
    const auto progress = std::ranges::find(metrics.peers, server.raft_id, &raft::PeerProgress::peer);
    const uint64_t index = own ? metrics.engine.last_index : progress == metrics.peers.end() ? 0 : progress->match;
    const bool reached = own || (progress != metrics.peers.end() && progress->recently_active);
    const bool well = reached && index + kCloseToTheEnd >= metrics.engine.commit;
    auto& [was_well, since] = stable_since_[server.id];
    if (since == 0 || was_well != well) since = loop_.wall().unix_ns;
    was_well = well;
    schema::ServerHealth& out = *health.add_servers();
    out.set_id(server.id);
    out.set_name(server.name + "." + server.region);
    out.set_address(server.rpc_address);
    out.set_serf_status(reached ? "alive" : "failed");
    out.set_version(std::string(kNomadVersion));
    out.set_leader(own);
    out.set_last_contact("0s");
    out.set_last_term(metrics.engine.term);
    out.set_last_index(index);
    out.set_healthy(well);
    out.set_voter(std::ranges::contains(members.voters, server.raft_id));
    out.set_stable_since(since);
    if (out.voter()) health.add_voters(server.id);
    if (out.voter() && well) ++healthy_voters;
    if (!well) health.set_healthy(false);
  }
  health.set_leader(replica_.identity().id);
  const auto quorum = static_cast<int64_t>(members.voters.size() / 2 + 1);
  health.set_failure_tolerance(std::max<int64_t>(0, healthy_voters - quorum));
  reply.set_content_type("application/json");
  reply.set_http_status(health.healthy() ? 200 : 429);
  reply.set_body(schema::write_json(health));
  co_return Outcome<>();
}

io::Task<Outcome<>> RaftEndpoint::get_autopilot(const schema::EmptyRequest&, const Call&,
                                                schema::AutopilotConfiguration& reply) {
  reply = autopilot_config(replica_.snapshot());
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
  schema::LogItems command;
  schema::ItemWrite& write = *command.add_writes();
  write.set_kind(std::string(state::kClusterItems));
  write.set_id(std::string(kAutopilot));
  write.set_value(config.SerializeAsString());
  if (request.has_cas()) write.set_expected_index(request.cas());
  command.set_unix_ns(loop_.wall().unix_ns);
  auto done = co_await replica_.request(schema::LOG_ITEMS, command);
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
  for (const ServerInfo& server : servers) {
    if (request.node() != server.name && request.node() != server.name + "." + server.region) continue;
    if (replica_.reaches(server))
      co_return endpoint::rpc_error(
          std::format("{} is alive: stop it first, or remove it by its id: operator raft remove-peer -peer-id={}",
                      request.node(), server.id));
    co_return co_await replica_.remove(server);
  }
  STEPPE_CO_TRY(const bool abroad, co_await replica_.federation().force_leave(request.node()));
  if (abroad) co_return Outcome<>();
  co_return endpoint::rpc_error(std::format("agent: No node found with name '{}'", request.node()));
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
