#include "agent/server/nodes/node_drains.h"

#include <algorithm>
#include <format>

#include "agent/cluster/connections/node_proof.h"
#include "agent/model/update_kind.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/job.pb.h"
#include "agent/schema/log.pb.h"
#include "agent/schema/nodes.pb.h"
#include "agent/server/core/item_batch.h"
#include "agent/server/core/led.h"
#include "agent/server/core/query.h"
#include "agent/server/keyring/introduction.h"
#include "agent/server/nodes/drain_rules.h"
#include "agent/server/nodes/node_endpoint.h"
#include "agent/state/row_facts.h"
#include "agent/state/tables/tables.h"

namespace steppe::server {

using endpoint::Method;
using endpoint::Outcome;

namespace {

constexpr std::string_view kShutdownMessage = "shutdown";

// `reader`: null for the node itself, which knows its allocs.
void show_drain_waits(const Core& core, const state::Snapshot& snapshot, const state::NodeView& node,
                      const endpoint::Identity* reader, schema::NodeDrainStatusReply& reply) {
  reply.set_draining(node.draining());
  reply.clear_waits();
  for (const DrainWait& wait : drain_waits(snapshot, node.id(), *core.suspects.nodes())) {
    schema::DrainWait& shown = *reply.add_waits();
    if (reader != nullptr && !reader->allows(endpoint::Capability::kReadJob, wait.alloc.ns())) {
      shown.set_reason("an allocation of a namespace that this token may not read");
      continue;
    }
    shown.set_alloc_id(wait.alloc.id().text());
    shown.set_name(wait.alloc.name());
    shown.set_space(std::string(wait.alloc.ns()));
    shown.set_reason(wait.reason);
  }
}

}  // namespace

schema::LogNodeDrain drain_command(const Core& core, const NodeId& node, std::string message) {
  schema::LogNodeDrain command;
  command.set_node_id(node.text());
  command.set_unix_ns(core.loop.wall().unix_ns);
  command.set_updated_at(command.unix_ns() / 1'000'000'000);
  command.mutable_event()->set_message(std::move(message));
  command.mutable_event()->set_subsystem("Drain");
  command.mutable_event()->set_timestamp(command.unix_ns());
  return command;
}

io::Task<Outcome<>> NodeDrains::status(const schema::NodeSpecificRequest& request, const endpoint::Call& call,
                                       schema::NodeDrainStatusReply& reply) {
  auto look = [&](const state::Snapshot& snapshot, std::vector<state::WatchKey>& keys) -> Outcome<uint64_t> {
    STEPPE_TRY(const Uuid id, parse_id("node", request.node_id()));
    const auto node = snapshot.node(NodeId(id));
    if (!node) return endpoint::not_found("node");
    // Allocs on any node decide about those on this one.
    keys = {state::WatchKey::row(state::Table::kNodes, id), state::WatchKey::whole(state::Table::kAllocs)};
    show_drain_waits(core_, snapshot, *node, &call.identity(), reply);
    return std::max(node->modify_index(), snapshot.table_index(state::Table::kAllocs));
  };
  co_return co_await answer(core_, request.query(), call, reply.mutable_meta(), look);
}

// A drain that is under way is somebody's, with his deadline: it is only waited for.
io::Task<Outcome<>> NodeDrains::begin(const schema::NodeDrainSelfRequest& request, NodeId id) {
  bool eligible = false;
  {
    const state::Snapshot snapshot = core_.store.snapshot();
    const auto node = snapshot.node(id);
    if (!node || node->draining()) co_return Outcome<>();
    eligible = node->eligible();
    if (!eligible && std::ranges::all_of(snapshot.allocs_by_node(id), &state::AllocView::client_terminal))
      co_return Outcome<>();
  }
  ItemBatch row;
  row.put(tables::kShutdownDrains, id.text(), {});
  if (eligible && core_.commands.allowed(row.command()).ok()) {
    STEPPE_CO_TRY_VOID(co_await row.commit(core_));
  }
  schema::LogNodeDrain command = drain_command(core_, id, "Node drains itself: its agent ends");
  (*command.mutable_meta())["message"] = kShutdownMessage;
  schema::DrainStrategy& strategy = *command.mutable_drain_strategy();
  const int64_t deadline = std::min(request.deadline(), INT64_MAX / 4);  // is added to times
  strategy.set_deadline(deadline);
  strategy.set_ignore_system_jobs(request.ignore_system_jobs());
  strategy.set_started_at(command.unix_ns());
  if (deadline > 0) strategy.set_force_deadline(command.unix_ns() + deadline);
  STEPPE_CO_TRY_VOID(co_await core_.commands.request(schema::LOG_NODE_DRAIN, command));
  co_return Outcome<>();
}

io::Task<Outcome<>> NodeDrains::drain_self(const schema::NodeDrainSelfRequest& request, const endpoint::Call&,
                                           schema::NodeDrainStatusReply& reply) {
  NodeId id;
  {
    const state::Snapshot snapshot = core_.store.snapshot();
    STEPPE_CO_TRY(const state::NodeView node, node_of_request(snapshot, request.node_id(), request.secret_id()));
    id = node.id();
  }
  if (request.begin()) STEPPE_CO_TRY_VOID(co_await begin(request, id));
  const state::Snapshot snapshot = core_.store.snapshot();
  if (const auto node = snapshot.node(id)) show_drain_waits(core_, snapshot, *node, nullptr, reply);
  co_return Outcome<>();
}

void NodeDrains::add_methods(endpoint::Dispatcher& dispatcher) {
  const LedMethods methods{dispatcher, core_, *this};
  methods.add<Method::kNodeDrainStatus>(&NodeDrains::status);
  methods.add<Method::kNodeDrainSelf>(&NodeDrains::drain_self);
}

io::Task<Outcome<>> end_shutdown_drain(Core& core, NodeId node) {
  bool own = false;  // nobody has begun another drain since
  {
    const state::Snapshot snapshot = core.store.snapshot();
    const auto view = snapshot.node(node);
    if (!view || !snapshot.item(tables::kShutdownDrains, node.text())) co_return Outcome<>();
    const schema::DrainMetadata last = view->decode().last_drain();
    own = last.meta().contains("message") && last.meta().at("message") == kShutdownMessage;
  }
  if (own) {
    schema::LogNodeDrain command = drain_command(core, node, "Node is eligible again: its agent is back");
    command.set_mark_eligible(true);
    STEPPE_CO_TRY_VOID(co_await core.commands.request(schema::LOG_NODE_DRAIN, command));
  }
  co_return co_await forget_shutdown_drain(core, node);
}

io::Task<Outcome<>> forget_shutdown_drain(Core& core, NodeId node) {
  if (!core.store.snapshot().item(tables::kShutdownDrains, node.text())) co_return Outcome<>();
  STEPPE_CO_TRY_VOID(co_await ItemBatch().erase(tables::kShutdownDrains, node.text()).commit(core));
  co_return Outcome<>();
}

std::string disk_token(const std::string& node_secret, std::string_view alloc_id) {
  return keyed_digest(connections::node_key(node_secret), std::format("ephemeral disk of {}", alloc_id));
}

std::string disk_token_for(const state::Snapshot& snapshot, const state::AllocView& alloc) {
  if (alloc.terminal() || alloc.client_status() != state::ClientStatus::kPending) return "";
  const auto id = state::replaced_alloc(alloc);
  const auto previous = id ? snapshot.alloc(*id) : std::nullopt;
  if (!previous || previous->node_id() == alloc.node_id()) return "";
  const auto source = snapshot.node(previous->node_id());
  if (!source || source->status() == state::NodeStatus::kDown) return "";
  // One that is replaced as its node is silent may go on running there.
  if (!previous->terminal()) return "";
  const schema::Job job = alloc.job().decode();
  const schema::TaskGroup* group = model::find_group(job, alloc.task_group());
  return group != nullptr && group->ephemeral_disk().migrate() ? disk_token(source->secret(), previous->id().text())
                                                               : "";
}

}  // namespace steppe::server
