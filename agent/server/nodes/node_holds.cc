#include "agent/server/nodes/node_holds.h"

#include <format>

#include "agent/scheduler/leaving/leaving.h"
#include "agent/schema/homes.pb.h"
#include "agent/schema/log.pb.h"
#include "agent/schema/node.pb.h"
#include "agent/schema/rollout.pb.h"
#include "agent/server/core/item_batch.h"
#include "agent/server/nodes/node_drains.h"
#include "agent/server/nodes/node_evals.h"
#include "agent/state/tables/tables.h"
#include "agent/volumes/node_data.h"

namespace steppe::server {
namespace {

using endpoint::Outcome;

std::optional<schema::NodeHold> stored_hold(const state::Snapshot& snapshot, const NodeId& node) {
  return tables::kNodeHolds.find(snapshot, node.text());
}

// A drain that an operator has changed since is the operator's.
bool drains_for_a_rollout(const state::Snapshot& snapshot, const NodeId& node) {
  const auto view = snapshot.node(node);
  if (!view || !view->draining()) return false;
  const schema::DrainMetadata drain = view->decode().last_drain();
  return drain.meta().contains("rollout") && drain.updated_at() == drain.started_at();
}

// nullopt erases it.
io::Task<Outcome<>> store_hold(Core& core, NodeId node, std::optional<schema::NodeHold> hold) {
  ItemBatch batch;
  if (hold) batch.put(tables::kNodeHolds, node.text(), *hold);
  else batch.erase(tables::kNodeHolds, node.text());
  STEPPE_CO_TRY_VOID(co_await batch.commit(core));
  co_return Outcome<>();
}

io::Task<Outcome<>> store_stay(Core& core, NodeId node, std::vector<AllocId> staying) {
  if (staying.empty() && !core.store.snapshot().item(tables::kNodeStays, node.text())) co_return Outcome<>();
  schema::NodeStay stay;
  for (const AllocId& id : staying) stay.add_alloc_ids(id.text());

  ItemBatch batch;
  if (staying.empty()) batch.erase(tables::kNodeStays, node.text());
  else batch.put(tables::kNodeStays, node.text(), stay);
  STEPPE_CO_TRY_VOID(co_await batch.commit(core));
  co_return Outcome<>();
}

io::Task<Outcome<>> make_eligible(Core& core, NodeId node, const char* event) {
  schema::LogNodeDrain command = drain_command(core, node, event);
  command.set_mark_eligible(true);
  STEPPE_CO_TRY(const state::Outcome done, co_await core.commands.request(schema::LOG_NODE_DRAIN, command));
  STEPPE_CO_TRY_VOID(co_await store_node_evals(core, node, done.index));
  co_return Outcome<>();
}

}  // namespace

std::string holding_rollout(const state::Snapshot& snapshot, const NodeId& node) {
  const auto hold = stored_hold(snapshot, node);
  return hold ? hold->rollout_id() : std::string();
}

std::vector<std::string> ineligible_for(const state::Snapshot& snapshot, const state::NodeView& node) {
  std::vector<std::string> reasons;
  if (node.eligible()) return reasons;
  const auto hold = stored_hold(snapshot, node.id());
  if (!hold) return reasons;
  if (hold->by_operator()) reasons.emplace_back("operator");
  if (!hold->rollout_id().empty()) reasons.emplace_back("rollout");
  if (hold->fault()) reasons.emplace_back("fault");
  if (hold->awaits_profiles()) reasons.emplace_back("profile");
  return reasons;
}

bool drain_waits_for_data(const state::Snapshot& snapshot, const NodeId& node) {
  const auto view = snapshot.node(node);
  return view && view->draining() && volumes::has_data_to_move(snapshot, view->decode());
}

io::Task<Outcome<bool>> note_operator(Core& core, NodeId node, OperatorWish wish) {
  std::optional<schema::NodeHold> hold = stored_hold(core.store.snapshot(), node);
  if (!hold) co_return true;
  const bool of_rollout = !hold->rollout_id().empty();
  if (wish == OperatorWish::kKeepAway) {
    if (hold->by_operator()) co_return true;
    hold->set_by_operator(true);
    STEPPE_CO_TRY_VOID(co_await store_hold(core, node, hold));
    co_return true;
  }
  if (of_rollout && !hold->by_operator() && !drain_waits_for_data(core.store.snapshot(), node)) {
    co_return endpoint::Failure(409, Code::kUnavailable,
                                std::format("rollout {} keeps work away from this node until the node is updated; "
                                            "`steppe rollout abort` ends the rollout",
                                            hold->rollout_id().substr(0, 8)));
  }
  if (wish == OperatorWish::kEndDrain) co_return true;
  hold->set_by_operator(false);
  if (!of_rollout) hold.reset();
  STEPPE_CO_TRY_VOID(co_await store_hold(core, node, hold));
  co_return !of_rollout;
}

// A leader that dies between the two entries leaves the evaluations to the next, which looks at all nodes that are down.
io::Task<Outcome<>> end_stay(Core& core, NodeId node) {
  if (!core.store.snapshot().item(tables::kNodeStays, node.text())) co_return Outcome<>();
  STEPPE_CO_TRY_VOID(co_await store_stay(core, node, {}));

  const state::Snapshot snapshot = core.store.snapshot();
  if (const auto view = snapshot.node(node); view && view->status() != state::NodeStatus::kReady)
    STEPPE_CO_TRY_VOID(co_await store_node_evals(core, node, snapshot.index()));
  co_return Outcome<>();
}

io::Task<Outcome<>> hold_node(Core& core, NodeId node, std::string rollout_id, Duration deadline,
                              std::vector<AllocId> staying) {
  STEPPE_CO_TRY([[maybe_unused]] const io::Permits::Held turn, co_await core.holds.take());
  std::optional<schema::NodeHold> hold;
  bool draining = false;
  {
    const state::Snapshot snapshot = core.store.snapshot();
    const auto view = snapshot.node(node);
    if (!view) co_return Outcome<>();
    draining = view->draining();
    hold = stored_hold(snapshot, node);
    if (!hold) hold.emplace().set_by_operator(!view->eligible());
  }
  if (hold->rollout_id() != rollout_id) {
    hold->set_rollout_id(rollout_id);
    STEPPE_CO_TRY_VOID(co_await store_hold(core, node, hold));
  }
  if (draining) co_return Outcome<>();
  STEPPE_CO_TRY_VOID(co_await store_stay(core, node, std::move(staying)));

  schema::LogNodeDrain command = drain_command(core, node, "Node drain strategy set by a rollout");
  schema::DrainStrategy& strategy = *command.mutable_drain_strategy();
  strategy.set_deadline(deadline.count());
  strategy.set_started_at(command.unix_ns());
  if (deadline > Duration::zero()) strategy.set_force_deadline(command.unix_ns() + deadline.count());
  (*command.mutable_meta())["rollout"] = rollout_id;
  STEPPE_CO_TRY_VOID(co_await core.commands.request(schema::LOG_NODE_DRAIN, command));
  co_return Outcome<>();
}

io::Task<Outcome<>> release_node(Core& core, NodeId node) {
  STEPPE_CO_TRY([[maybe_unused]] const io::Permits::Held turn, co_await core.holds.take());
  std::optional<schema::NodeHold> hold = stored_hold(core.store.snapshot(), node);
  if (!hold) co_return Outcome<>();
  if (!hold->by_operator() && !hold->awaits_profiles() && core.store.snapshot().node(node)) {
    STEPPE_CO_TRY_VOID(co_await make_eligible(core, node, "Node marked as eligible for scheduling by a rollout"));
  } else if (drains_for_a_rollout(core.store.snapshot(), node)) {
    const schema::LogNodeDrain command = drain_command(core, node, "Node drain ended by a rollout");
    STEPPE_CO_TRY_VOID(co_await core.commands.request(schema::LOG_NODE_DRAIN, command));
  }
  STEPPE_CO_TRY_VOID(co_await end_stay(core, node));

  hold->clear_rollout_id();
  hold->clear_fault();
  if (!hold->awaits_profiles()) hold.reset();
  co_return co_await store_hold(core, node, std::move(hold));
}

io::Task<Outcome<>> fault_node(Core& core, NodeId node) {
  STEPPE_CO_TRY([[maybe_unused]] const io::Permits::Held turn, co_await core.holds.take());
  std::optional<schema::NodeHold> hold = stored_hold(core.store.snapshot(), node);
  if (!hold) co_return Outcome<>();
  STEPPE_CO_TRY_VOID(co_await end_stay(core, node));
  hold->clear_rollout_id();
  hold->set_fault(true);
  co_return co_await store_hold(core, node, std::move(hold));
}

io::Task<Outcome<>> hold_for_profiles(Core& core, NodeId id, schema::Node& node) {
  if (!core.must_await_profiles || !core.must_await_profiles(node)) co_return Outcome<>();

  STEPPE_CO_TRY([[maybe_unused]] const io::Permits::Held turn, co_await core.holds.take());
  if (core.store.snapshot().node(id)) co_return Outcome<>();  // An earlier attempt has registered it meanwhile.

  schema::NodeHold hold;
  hold.set_awaits_profiles(true);
  hold.set_by_operator(node.scheduling_eligibility() == "ineligible");
  node.set_scheduling_eligibility("ineligible");
  co_return co_await store_hold(core, id, std::move(hold));
}

bool awaits_profiles(const state::Snapshot& snapshot, const NodeId& node) {
  const auto hold = stored_hold(snapshot, node);
  return hold && hold->awaits_profiles();
}

io::Task<Outcome<>> end_wait_for_profiles(Core& core, NodeId node) {
  STEPPE_CO_TRY([[maybe_unused]] const io::Permits::Held turn, co_await core.holds.take());
  std::optional<schema::NodeHold> hold = stored_hold(core.store.snapshot(), node);
  if (!hold || !hold->awaits_profiles()) co_return Outcome<>();

  hold->clear_awaits_profiles();
  if (!hold->rollout_id().empty() || hold->fault()) co_return co_await store_hold(core, node, std::move(hold));

  if (!hold->by_operator() && core.store.snapshot().node(node))
    STEPPE_CO_TRY_VOID(co_await make_eligible(core, node, "Node marked as eligible: it waits for no profile any more"));
  co_return co_await store_hold(core, node, std::nullopt);
}

}  // namespace steppe::server
