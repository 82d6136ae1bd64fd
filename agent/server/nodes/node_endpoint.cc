#include "agent/server/nodes/node_endpoint.h"

#include <format>

#include "agent/model/node_boot.h"
#include "agent/model/node_class.h"
#include "agent/schema/log.pb.h"
#include "agent/schema/node.pb.h"
#include "agent/schema/nodes.pb.h"
#include "agent/schema/plan.pb.h"
#include "agent/schema/rpc.pb.h"
#include "agent/server/core/duty_list.h"
#include "agent/server/core/eval_writes.h"
#include "agent/server/keyring/introduction.h"
#include "agent/server/keyring/members.h"
#include "agent/server/core/led.h"
#include "agent/server/nodes/absent_nodes.h"
#include "agent/server/nodes/device_events.h"
#include "agent/server/nodes/lost_allocs.h"
#include "agent/server/nodes/member_nodes.h"
#include "agent/server/nodes/moved_ports.h"
#include "agent/server/nodes/next_job.h"
#include "agent/server/nodes/node_evals.h"
#include "agent/server/nodes/node_harms.h"
#include "agent/server/nodes/node_holds.h"
#include "agent/server/nodes/node_pool_endpoint.h"
#include "agent/server/core/query.h"
#include "agent/server/nodes/update_batcher.h"
#include "agent/state/edge/edge_nodes.h"
#include "agent/state/tables/tables.h"

namespace steppe::server {

using endpoint::Method;
using endpoint::Outcome;
using endpoint::rpc_error;
using state::NodeStatus;

namespace {

// Programs know the text; a client registers again by the code.
endpoint::Failure node_not_found() { return {500, Code::kNotFound, "node not found"}; }

schema::NodeEvent cluster_event(const Core& core, std::string message) {
  schema::NodeEvent event;
  event.set_message(std::move(message));
  event.set_subsystem("Cluster");
  event.set_timestamp(core.loop.wall().unix_ns);
  return event;
}

bool has_rebooted(const schema::Node& before, const schema::Node& now) {
  const auto then = before.attributes().find(model::kBootIdAttribute), since = now.attributes().find(model::kBootIdAttribute);
  return then != before.attributes().end() && since != now.attributes().end() && then->second != since->second;
}

Outcome<> check_registration(const schema::Node& node) {
  const std::pair<const std::string&, std::string_view> needed[] = {
      {node.id(), "node ID"}, {node.datacenter(), "datacenter"}, {node.name(), "node name"}, {node.secret_id(), "node secret ID"}};
  for (const auto& [value, name] : needed) {
    if (value.empty()) return rpc_error(std::format("missing {} for client registration", name));
  }
  if (!NodeId::parse(node.id()).ok()) return rpc_error(std::format("invalid node ID \"{}\": a UUID is needed", node.id()));
  if (!state::parse_node_status(node.status()).ok()) return rpc_error("invalid status for node");
  if (node.node_pool() == "all") return rpc_error("invalid node pool: node is not allowed to register in node pool \"all\"");
  return {};
}

}  // namespace

Outcome<state::NodeView> node_of_request(const state::Snapshot& snapshot, std::string_view node_id, const std::string& secret) {
  STEPPE_TRY(const Uuid id, parse_id("node", node_id));
  const auto node = snapshot.node(NodeId(id));
  if (!node) return node_not_found();
  if (!node->proves(secret)) return endpoint::Failure(500, Code::kDenied, "node secret ID does not match");
  return *node;
}

io::Task<Outcome<>> NodeEndpoint::register_node(const schema::NodeRegisterRequest& request, const Call&, schema::NodeUpdateReply& reply) {
  if (!request.has_node()) co_return rpc_error("missing node for client registration");
  schema::LogNodeRegister command;
  schema::Node& node = *command.mutable_node();
  node = request.node();
  if (node.status().empty()) node.set_status("initializing");
  if (node.node_pool().empty()) node.set_node_pool("default");
  if (node.scheduling_eligibility().empty()) node.set_scheduling_eligibility("eligible");
  STEPPE_CO_TRY_VOID(check_registration(node));
  STEPPE_CO_TRY_VOID(co_await admit_granted_node(core_, node, request.write().auth_token()));
  schema::NodeHello hello;
  if (!hello.ParseFromString(request.identity())) co_return rpc_error("invalid identity for client registration");
  schema::NodeWelcome welcome;
  STEPPE_CO_TRY_VOID(co_await identities_.meet(node, hello, request.write().auth_token(), welcome));
  reply.set_identity(welcome.SerializeAsString());
  if (!welcome.node_id().empty()) co_return Outcome<>();
  STEPPE_CO_TRY_VOID(co_await make_pool(core_, node.node_pool()));
  const NodeId id = *NodeId::parse(node.id());
  const NodeStatus status = *state::parse_node_status(node.status());
  NodeStatus before = NodeStatus::kInitializing;
  {
    const state::Snapshot snapshot = core_.store.snapshot();
    const auto existing = snapshot.node(id);
    if (existing) {
      before = existing->status();
      if (!existing->proves(node.secret_id())) {
        co_return endpoint::Failure(500, Code::kDenied, "node secret ID does not match. Not registering node.");
      }
    }
    if (!existing) *command.mutable_event() = cluster_event(core_, "Node registered");
    if (existing && before == NodeStatus::kDown && status != NodeStatus::kDown) *command.mutable_event() = cluster_event(core_, "Node re-registered");
    if (existing && has_rebooted(existing->decode(), node)) *command.mutable_event() = cluster_event(core_, "Node rebooted");
  }
  if (!core_.store.snapshot().node(id)) STEPPE_CO_TRY_VOID(co_await hold_for_profiles(core_, id, node));
  node.set_computed_class(model::computed_class(node));
  node.set_status_updated_at(core_.loop.wall().unix_ns / 1'000'000'000);
  command.set_unix_ns(core_.loop.wall().unix_ns);
  STEPPE_CO_TRY(const state::Outcome done, co_await core_.commands.request(schema::LOG_NODE_REGISTER, command));
  co_await keep_device_events(core_, id, request.node());
  STEPPE_CO_TRY_VOID(co_await replace_moved_allocs(core_, id, node));
  co_return co_await answer_update(id, node_change_matters(before, status), done.index, reply);
}

static void tell_of_cluster(Core& core, schema::NodeUpdateReply& reply) {
  reply.set_num_nodes(static_cast<int64_t>(core.store.snapshot().node_count()));
  reply.set_leader_rpc_addr(core.leader_address);
  for (const ServerInfo& server : core.servers) {
    schema::NodeServerInfo& told = *reply.add_servers();
    told.set_rpc_advertise_addr(server.rpc_address);
    told.set_datacenter(server.datacenter);
  }
}

// What a node hears after it registered or sent its status: evaluations made for it, its TTL, the servers.
io::Task<Outcome<>> NodeEndpoint::answer_update(NodeId node, bool matters, uint64_t index, schema::NodeUpdateReply& reply) {
  if (matters) {
    STEPPE_CO_TRY(const StoredEvals evals, co_await store_node_evals(core_, node, index));
    for (const std::string& id : evals.ids) reply.add_eval_ids(id);
    reply.set_eval_create_index(evals.index);
  }
  const state::Snapshot snapshot = core_.store.snapshot();
  const auto view = snapshot.node(node);
  if (!view) co_return node_not_found();
  reply.set_node_modify_index(view->modify_index());
  tell_of_cluster(core_, reply);
  if (core_.leader && view->status() != NodeStatus::kDown) {
    const Duration edge_pings = state::edge_settings(*view).ping_interval;
    reply.set_heartbeat_ttl(core_.heartbeats.reset(node, core_.loop.now(), edge_pings).count());
    core_.suspects.spoke(node);
    core_.duties.wake(Duty::kHeartbeats);
  }
  reply.mutable_meta()->set_index(index);
  co_return Outcome<>();
}

namespace {

constexpr const char* kBackByHeartbeat = "Node reregistered by heartbeat";

// A heartbeat that a link has held up may arrive together with the next, before the node has learnt that it was lost.
bool has_just_returned(const state::NodeView& node, WallTime now) {
  if (node.status() != NodeStatus::kInitializing) return node.status() == NodeStatus::kDown;

  const schema::Node row = node.decode();
  if (row.events().empty() || row.events().rbegin()->message() != kBackByHeartbeat) return false;
  return std::chrono::abs(now - WallTime{row.events().rbegin()->timestamp()}) < std::chrono::seconds(10);
}

// A node that was thought lost comes back through initializing: it is ready only once it has told what became of its allocs.
NodeStatus next_status(const state::Snapshot& snapshot, const state::NodeView& node, NodeStatus wanted, WallTime now) {
  if (wanted != NodeStatus::kReady) return wanted;
  const bool was_lost = node.status() == NodeStatus::kDisconnected || node.status() == NodeStatus::kDown || node.status() == NodeStatus::kInitializing;
  if (!was_lost || node.last_missed_heartbeat_index() == 0) return wanted;
  if (has_just_returned(node, now) && has_lost_allocs_to_report(snapshot, node)) return NodeStatus::kInitializing;
  if (node.last_alloc_update_index() > node.last_missed_heartbeat_index()) return wanted;
  for (const state::AllocView& alloc : snapshot.allocs_by_node(node.id())) {
    if (!alloc.client_terminal()) return NodeStatus::kInitializing;
  }
  return wanted;
}

}  // namespace

io::Task<Outcome<>> NodeEndpoint::update_status(const schema::NodeUpdateStatusRequest& request, const Call&, schema::NodeUpdateReply& reply) {
  if (request.node_id().empty()) co_return rpc_error("missing node ID for client status update");
  const auto wanted = state::parse_node_status(request.status());
  if (!wanted.ok()) co_return rpc_error("invalid status for node");
  schema::LogNodeStatus command;
  NodeId id;
  NodeStatus before = NodeStatus::kInitializing;
  NodeStatus after = *wanted;
  bool edge_node_returns = false;
  {
    const state::Snapshot snapshot = core_.store.snapshot();
    STEPPE_CO_TRY(const state::NodeView node, node_of_request(snapshot, request.node_id(), request.secret_id()));
    id = node.id();
    STEPPE_CO_TRY_VOID(identities_.beat(snapshot, id, request.identity()));
    before = node.status();
    if (before != NodeStatus::kReady && lost_its_member(core_, id)) co_return not_a_member();
    after = next_status(snapshot, node, *wanted, core_.loop.wall());
    edge_node_returns = after != *wanted && state::is_edge(node);
    if (request.has_node_event()) *command.mutable_event() = request.node_event();
    if (before == NodeStatus::kDown && after != NodeStatus::kDown && !command.has_event()) *command.mutable_event() = cluster_event(core_, kBackByHeartbeat);
  }
  uint64_t index = core_.commands.applied_index();
  if (before != after || command.has_event()) {
    command.set_node_id(request.node_id());
    command.set_status(std::string(state::text(after)));
    command.set_unix_ns(core_.loop.wall().unix_ns);
    command.set_updated_at(command.unix_ns() / 1'000'000'000);
    STEPPE_CO_TRY(const state::Outcome done, co_await core_.commands.request(schema::LOG_NODE_STATUS, command));
    index = done.index;
  }
  if (after == NodeStatus::kDown) core_.heartbeats.forget(id);
  STEPPE_CO_TRY_VOID(co_await answer_update(id, node_change_matters(before, after), index, reply));

  // Only a later heartbeat makes it ready, and that must not wait for a ping interval.
  if (edge_node_returns) reply.set_heartbeat_ttl(core_.settings.heartbeats.min_ttl.count());
  co_return Outcome<>();
}

io::Task<Outcome<>> NodeEndpoint::update_alloc(const schema::AllocUpdateRequest& request, const Call&, schema::GenericReply& reply) {
  if (request.node_id().empty()) co_return rpc_error("missing node ID");
  if (request.alloc().empty()) co_return rpc_error("must update at least one allocation");
  bool returning = false;
  {
    const state::Snapshot snapshot = core_.store.snapshot();
    STEPPE_CO_TRY(const state::NodeView node, node_of_request(snapshot, request.node_id(), request.secret_id()));
    returning = node.status() == NodeStatus::kInitializing && node.last_missed_heartbeat_index() != 0;
    if (node.status() == NodeStatus::kDown || node.status() == NodeStatus::kDisconnected) {
      co_return rpc_error(std::format("node {} is not allowed to update allocs while in status {}", request.node_id(), state::text(node.status())));
    }
  }
  if (returning) STEPPE_CO_TRY_VOID(co_await keep_lost_allocs(core_, request));
  STEPPE_CO_TRY(const uint64_t index, co_await updates_.add(request));
  reply.mutable_meta()->set_index(index);
  co_return Outcome<>();
}

io::Task<Outcome<>> NodeEndpoint::deregister(const schema::NodeDeregisterRequest& request, const Call& call, schema::NodeUpdateReply& reply) {
  schema::Harms harms;
  for (const std::string& text : request.node_ids()) {
    STEPPE_CO_TRY(const Uuid id, parse_id("node", text));
    std::ranges::move(harms_of_removal(core_.store.snapshot(), NodeId(id), &call.identity()), std::back_inserter(harms));
  }
  STEPPE_CO_TRY_VOID(endpoint::require_consent(request.write(), harms));
  co_return co_await purge_nodes(core_, request, reply);
}

io::Task<Outcome<>> purge_nodes(Core& core, const schema::NodeDeregisterRequest& request, schema::NodeUpdateReply& reply) {
  if (request.node_ids().empty()) co_return rpc_error("missing node IDs for client deregistration");
  if (request.node_ids_size() == 1 && absent_node_name(core.store.snapshot(), request.node_ids(0))) {
    STEPPE_CO_TRY_VOID(co_await remove_members_of(core, *NodeId::parse(request.node_ids(0)), NodeEnd::kPurged));
    STEPPE_CO_TRY_VOID(co_await forget_introduction(core, request.node_ids(0)));
    co_return co_await ItemBatch().erase(tables::kAbsentNodes, request.node_ids(0)).commit(core, *reply.mutable_meta());
  }

  schema::LogNodeDeregister command;
  std::vector<schema::Evaluation> evals;
  {
    const state::Snapshot snapshot = core.store.snapshot();
    for (const std::string& text : request.node_ids()) {
      STEPPE_CO_TRY(const Uuid id, parse_id("node", text));
      const auto node = snapshot.node(NodeId(id));
      if (!node) co_return endpoint::not_found("node");
      command.add_node_ids(text);
      for (schema::Evaluation& eval : node_evals(core, snapshot, NodeId(id), node->modify_index())) evals.push_back(std::move(eval));
    }
  }
  command.set_unix_ns(core.loop.wall().unix_ns);
  for (const std::string& id : request.node_ids()) {
    STEPPE_CO_TRY_VOID(co_await remove_members_of(core, *NodeId::parse(id), NodeEnd::kPurged));
    STEPPE_CO_TRY_VOID(co_await forget_introduction(core, id));
  }
  STEPPE_CO_TRY_VOID(co_await forget_nodes(core, {request.node_ids().begin(), request.node_ids().end()}));
  STEPPE_CO_TRY(state::Outcome done, co_await core.commands.request(schema::LOG_NODE_DEREGISTER, command));
  reply.set_node_modify_index(done.index);
  if (!evals.empty()) {
    for (const schema::Evaluation& eval : evals) reply.add_eval_ids(eval.id());
    STEPPE_CO_TRY(done, co_await store_evals(core, std::move(evals), Proposer::Patience::kRefuse));
    reply.set_eval_create_index(done.index);
  }
  reply.mutable_meta()->set_index(done.index);
  co_return Outcome<>();
}

io::Task<Outcome<>> NodeEndpoint::evaluate(const schema::NodeEvaluateRequest& request, const Call&, schema::NodeUpdateReply& reply) {
  STEPPE_CO_TRY(const Uuid id, parse_id("node", request.node_id()));
  uint64_t node_index = 0;
  {
    const state::Snapshot snapshot = core_.store.snapshot();
    const auto node = snapshot.node(NodeId(id));
    if (!node) co_return node_not_found();
    node_index = node->modify_index();
  }
  STEPPE_CO_TRY(const StoredEvals evals, co_await store_node_evals(core_, NodeId(id), node_index));
  for (const std::string& eval : evals.ids) reply.add_eval_ids(eval);
  reply.set_eval_create_index(evals.index);
  reply.set_node_modify_index(node_index);
  tell_of_cluster(core_, reply);
  reply.mutable_meta()->set_index(evals.index);
  co_return Outcome<>();
}

io::Task<Outcome<>> NodeEndpoint::drain(const schema::NodeUpdateDrainRequest& request, const Call& call, schema::NodeDrainReply& reply) {
  STEPPE_CO_TRY(const Uuid id, parse_id("node", request.node_id()));
  if (request.drain_spec().deadline() > INT64_MAX / 4) co_return endpoint::bad_request("the drain's deadline is too far away: 0 sets none");
  if (request.has_drain_spec()) STEPPE_CO_TRY_VOID(endpoint::require_consent(request.write(), harms_of_drain(core_.store.snapshot(), NodeId(id))));
  STEPPE_CO_TRY_VOID(co_await forget_shutdown_drain(core_, NodeId(id)));
  STEPPE_CO_TRY([[maybe_unused]] const io::Permits::Held turn, co_await core_.holds.take(call.deadline()));
  const OperatorWish wish = request.has_drain_spec() ? OperatorWish::kKeepAway : request.mark_eligible() ? OperatorWish::kLetIn : OperatorWish::kEndDrain;
  STEPPE_CO_TRY(const bool takes_effect, co_await note_operator(core_, NodeId(id), wish));
  if (!takes_effect && !drain_waits_for_data(core_.store.snapshot(), NodeId(id))) co_return Outcome<>();
  schema::LogNodeDrain command;
  const int64_t now = core_.loop.wall().unix_ns;
  bool needs_evals = false;
  {
    const state::Snapshot snapshot = core_.store.snapshot();
    const auto node = snapshot.node(NodeId(id));
    if (!node) co_return node_not_found();
    const schema::Node old = node->decode();
    if (request.has_drain_spec()) {
      schema::DrainStrategy* strategy = command.mutable_drain_strategy();
      strategy->set_deadline(request.drain_spec().deadline());
      strategy->set_ignore_system_jobs(request.drain_spec().ignore_system_jobs());
      strategy->set_started_at(old.has_drain_strategy() ? old.drain_strategy().started_at() : now);
      if (strategy->deadline() > 0) strategy->set_force_deadline(now + strategy->deadline());
      *command.mutable_event() = cluster_event(core_, old.has_drain_strategy() ? "Node drain strategy updated" : "Node drain strategy set");
    } else {
      *command.mutable_event() = cluster_event(core_, "Node drain canceled");
      // A cancelled drain may have placed a replacement beside an allocation that now stays.
      needs_evals = node->draining() || (request.mark_eligible() && !node->eligible());
    }
    command.mutable_event()->set_subsystem("Drain");
  }
  command.set_node_id(request.node_id());
  command.set_mark_eligible(takes_effect && request.mark_eligible());
  *command.mutable_meta() = request.meta();
  command.set_unix_ns(now);
  command.set_updated_at(now / 1'000'000'000);
  if (request.has_drain_spec()) STEPPE_CO_TRY_VOID(co_await end_stay(core_, NodeId(id)));
  STEPPE_CO_TRY(const state::Outcome done, co_await core_.commands.request(schema::LOG_NODE_DRAIN, command));
  STEPPE_CO_TRY_VOID(co_await remember_in_member(core_, NodeId(id)));
  reply.set_node_modify_index(done.index);
  reply.mutable_meta()->set_index(done.index);
  if (needs_evals) {
    STEPPE_CO_TRY(const StoredEvals evals, co_await store_node_evals(core_, NodeId(id), done.index));
    for (const std::string& eval : evals.ids) reply.add_eval_ids(eval);
    reply.set_eval_create_index(evals.index);
  }
  co_return Outcome<>();
}

io::Task<Outcome<>> NodeEndpoint::eligibility(const schema::NodeUpdateEligibilityRequest& request, const Call& call, schema::NodeUpdateReply& reply) {
  STEPPE_CO_TRY(const Uuid id, parse_id("node", request.node_id()));
  const bool eligible = request.eligibility() == "eligible";
  if (!eligible && request.eligibility() != "ineligible") co_return rpc_error(std::format("invalid scheduling eligibility \"{}\"", request.eligibility()));
  STEPPE_CO_TRY_VOID(co_await forget_shutdown_drain(core_, NodeId(id)));
  STEPPE_CO_TRY([[maybe_unused]] const io::Permits::Held turn, co_await core_.holds.take(call.deadline()));
  STEPPE_CO_TRY(const bool takes_effect, co_await note_operator(core_, NodeId(id), eligible ? OperatorWish::kLetIn : OperatorWish::kKeepAway));
  if (!takes_effect) co_return Outcome<>();
  bool was_eligible = false;
  uint64_t index = 0;
  {
    const state::Snapshot snapshot = core_.store.snapshot();
    const auto node = snapshot.node(NodeId(id));
    if (!node) co_return node_not_found();
    if (eligible && node->draining()) co_return rpc_error("can not set node's scheduling eligibility to eligible while it is draining");
    was_eligible = node->eligible();
    index = node->modify_index();
  }
  if (was_eligible != eligible) {
    schema::LogNodeEligibility command;
    command.set_node_id(request.node_id());
    command.set_eligibility(request.eligibility());
    *command.mutable_event() = cluster_event(core_, eligible ? "Node marked as eligible for scheduling" : "Node marked as ineligible for scheduling");
    command.set_unix_ns(core_.loop.wall().unix_ns);
    command.set_updated_at(command.unix_ns() / 1'000'000'000);
    STEPPE_CO_TRY(const state::Outcome done, co_await core_.commands.request(schema::LOG_NODE_ELIGIBILITY, command));
    index = done.index;
    if (eligible) {
      STEPPE_CO_TRY(const StoredEvals evals, co_await store_node_evals(core_, NodeId(id), index));
      for (const std::string& eval : evals.ids) reply.add_eval_ids(eval);
      reply.set_eval_create_index(evals.index);
    }
  }
  STEPPE_CO_TRY_VOID(co_await remember_in_member(core_, NodeId(id)));
  reply.set_node_modify_index(index);
  reply.mutable_meta()->set_index(index);
  co_return Outcome<>();
}

void NodeEndpoint::add_methods(endpoint::Dispatcher& dispatcher) {
  const LedMethods methods{dispatcher, core_, *this};
  methods.add<Method::kNodeRegister>(&NodeEndpoint::register_node);
  methods.add<Method::kNodeUpdateStatus>(&NodeEndpoint::update_status);
  methods.add<Method::kNodeUpdateAlloc>(&NodeEndpoint::update_alloc);
  methods.add<Method::kNodeGetClientAllocs>(&NodeEndpoint::client_allocs);
  methods.add<Method::kNodeDeregister>(&NodeEndpoint::deregister);
  methods.add<Method::kNodeEvaluate>(&NodeEndpoint::evaluate);
  methods.add<Method::kNodeUpdateDrain>(&NodeEndpoint::drain);
  methods.add<Method::kNodeUpdateEligibility>(&NodeEndpoint::eligibility);
  methods.add<Method::kNodeGetNode>(&NodeEndpoint::get_node);
  methods.add<Method::kNodeList>(&NodeEndpoint::list);
  methods.add<Method::kNodeGetAllocs>(&NodeEndpoint::allocs);
  drains_.add_methods(dispatcher);
  feed_.add_methods(dispatcher);
  serve_next_job(core_, dispatcher);
  identities_.add_methods(dispatcher);
}

}  // namespace steppe::server
