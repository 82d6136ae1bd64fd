#include "agent/server/rebalance/rebalancer.h"

#include "agent/scheduler/rebalance/planner.h"
#include "agent/schema/plan.pb.h"
#include "agent/server/core/duty_list.h"
#include "agent/server/core/eval_writes.h"
#include "agent/server/core/item_batch.h"
#include "agent/server/core/led.h"
#include "agent/server/core/query.h"
#include "agent/server/rebalance/move_rules.h"
#include "agent/state/tables/tables.h"

namespace steppe::rebalance {
namespace {

using endpoint::Call;
using endpoint::Outcome;

constexpr Duration kStepPeriod = std::chrono::milliseconds(500);
constexpr Duration kPatienceWithNodes = std::chrono::seconds(20);

schema::Rebalance latest_rebalance(const state::Snapshot& snapshot) {
  return tables::kRebalance.find_or_new(snapshot, kLatestRow).row;
}

}  // namespace

io::Task<Outcome<>> Rebalancer::add_moves(schema::Rebalance& rebalance, io::Deadline deadline) {
  STEPPE_CO_TRY([[maybe_unused]] const io::Permits::Held thread, co_await core_.long_lists.take(std::move(deadline)));
  auto work = [&rebalance, snapshot = core_.store.snapshot(), unheard = core_.suspects.nodes()] {
    plan_moves(snapshot, *unheard, rebalance);
    return Outcome<>();
  };
  co_return co_await io::run_blocking(core_.loop, std::move(work));
}

io::Task<Outcome<>> Rebalancer::store(const state::Snapshot& snapshot, const schema::Rebalance& rebalance) {
  server::ItemBatch batch;
  for (schema::ItemWrite& write : writes_for(snapshot, rebalance)) batch.add(std::move(write));
  if (!batch.empty()) STEPPE_CO_TRY_VOID(co_await batch.commit(core_));
  co_return Outcome<>();
}

// A new leader does not know yet which nodes are heard. A plan would leave out a node that has just rebooted.
bool Rebalancer::awaits_nodes(const state::Snapshot& snapshot, const schema::Rebalance& rebalance) const {
  if (core_.loop.now() - progress_at_ > kPatienceWithNodes) return false;
  if (core_.servers.size() > 1 && !core_.suspects.judged()) return true;
  if (rebalance.status() != kPlanning) return false;

  bool is_in_doubt = !core_.suspects.nodes()->empty();
  snapshot.each_node({}, state::Order::kForward, [&](const state::NodeView& node) {
    is_in_doubt = is_in_doubt || node.status() == state::NodeStatus::kInitializing;
    return !is_in_doubt;
  });
  return is_in_doubt;
}

io::Task<Outcome<>> Rebalancer::step(server::DutyPass& pass) {
  STEPPE_CO_TRY([[maybe_unused]] const io::Permits::Held held, co_await changing_.take({.stop = pass.stop}));
  const state::Snapshot snapshot = core_.store.snapshot();
  schema::Rebalance rebalance = latest_rebalance(snapshot);
  if (std::exchange(followed_id_, rebalance.id()) != rebalance.id() || pass.is_first) progress_at_ = core_.loop.now();
  if (!needs_steps(rebalance)) co_return Outcome<>();

  pass.again_in(kStepPeriod);
  if (awaits_nodes(snapshot, rebalance)) co_return Outcome<>();
  if (rebalance.status() == kPlanning) {
    STEPPE_CO_TRY_VOID(co_await add_moves(rebalance, {.stop = pass.stop}));
    rebalance.set_status(kRunning);
    co_return co_await store(snapshot, rebalance);
  }

  auto work = [&, unheard = core_.suspects.nodes(), quiet = core_.loop.now() - progress_at_] {
    return advance(snapshot, {*unheard, quiet}, rebalance);
  };
  const MoveStep next = co_await io::run_blocking(core_.loop, std::move(work));
  STEPPE_CO_TRY_VOID(co_await store(snapshot, rebalance));
  if (next.has_progress) progress_at_ = core_.loop.now();
  if (!needs_steps(rebalance))
    core_.log.info("rebalance " + rebalance.status(), {{"result", rebalance.status_description()}});

  std::vector<schema::Evaluation> evals;
  for (const state::JobName& job : next.evaluate) {
    const int32_t priority = snapshot.job(job.space, job.id)->priority();
    evals.push_back(server::new_eval(core_, job.space, job.id, "service", priority, "alloc-stop"));
  }
  if (!evals.empty()) STEPPE_CO_TRY_VOID(co_await server::store_evals(core_, std::move(evals)));
  co_return Outcome<>();
}

io::Task<void> Rebalancer::run(std::stop_token stop) {
  return core_.duties.run(server::Duty::kRebalance, std::bind_front(&Rebalancer::step, this), std::move(stop));
}

// ---- Methods ----

io::Task<Outcome<>> Rebalancer::get(const schema::EmptyRequest& request, const Call& call,
                                    schema::RebalanceReply& reply) {
  auto look = [&](const state::Snapshot& snapshot, std::vector<state::WatchKey>& keys) -> Outcome<uint64_t> {
    keys = {state::WatchKey::item(tables::kRebalance, "")};
    if (!tables::kRebalance.read(snapshot, kLatestRow, *reply.mutable_rebalance())) reply.clear_rebalance();
    return snapshot.item_index(tables::kRebalance);
  };
  co_return co_await server::answer(core_, request.query(), call, reply.mutable_meta(), look);
}

io::Task<Outcome<>> Rebalancer::plan(const schema::RebalanceRequest& request, const Call& call,
                                     schema::RebalanceReply& reply) {
  reply.mutable_rebalance()->set_allow_downtime(request.allow_downtime());
  return add_moves(*reply.mutable_rebalance(), call.deadline());
}

io::Task<Outcome<>> Rebalancer::start(const schema::RebalanceRequest& request, const Call& call,
                                      schema::RebalanceReply& reply) {
  STEPPE_CO_TRY([[maybe_unused]] const io::Permits::Held held, co_await changing_.take(call.deadline()));
  const state::Snapshot snapshot = core_.store.snapshot();
  if (is_open(latest_rebalance(snapshot))) {
    co_return endpoint::Failure(409, Code::kExists,
                                "a rebalance is under way: `steppe cluster rebalance -status` follows it");
  }
  if (rollout_holds_node(snapshot))
    co_return endpoint::Failure(409, Code::kExists, "a rollout is draining nodes: rebalance when it has ended");

  STEPPE_CO_TRY_VOID(co_await plan(request, call, reply));
  schema::Rebalance& rebalance = *reply.mutable_rebalance();
  rebalance.set_id(Uuid::random(core_.rng).text());
  rebalance.set_create_time(core_.loop.wall().unix_ns);
  rebalance.set_status(kRunning);
  if (rebalance.moves().empty()) advance(snapshot, {}, rebalance);
  co_return co_await store(snapshot, rebalance);
}

io::Task<Outcome<>> Rebalancer::stop(const schema::RebalanceRequest&, const Call& call, schema::RebalanceReply& reply) {
  STEPPE_CO_TRY([[maybe_unused]] const io::Permits::Held held, co_await changing_.take(call.deadline()));
  const state::Snapshot snapshot = core_.store.snapshot();
  *reply.mutable_rebalance() = latest_rebalance(snapshot);
  if (!is_open(reply.rebalance())) co_return endpoint::bad_request("no rebalance is under way");

  cancel(*reply.mutable_rebalance(), "an operator cancelled it");
  co_return co_await store(snapshot, reply.rebalance());
}

void Rebalancer::add_methods(endpoint::Dispatcher& dispatcher) {
  const server::LedMethods methods{dispatcher, core_, *this};
  methods.add<endpoint::Method::kRebalanceGet>(&Rebalancer::get);
  methods.add<endpoint::Method::kRebalancePlan>(&Rebalancer::plan);
  methods.add<endpoint::Method::kRebalanceStart>(&Rebalancer::start);
  methods.add<endpoint::Method::kRebalanceCancel>(&Rebalancer::stop);
}

}  // namespace steppe::rebalance
