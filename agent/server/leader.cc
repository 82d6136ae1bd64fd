#include "agent/server/leader.h"

#include <algorithm>
#include <deque>
#include <limits>

#include "agent/schema/log.pb.h"
#include "agent/schema/node.pb.h"
#include "agent/schema/plan.pb.h"
#include "agent/server/access/acl_endpoint.h"
#include "agent/server/core/duty_list.h"
#include "agent/server/core/eval_writes.h"
#include "agent/server/jobs/garbage.h"
#include "agent/server/nodes/node_evals.h"
#include "agent/state/edge/edge_nodes.h"
#include "agent/state/job_key.h"
#include "agent/state/row_facts.h"

namespace steppe::server {

using state::Change;
using state::NodeStatus;
using state::Snapshot;
using state::Table;
using telemetry::Metric;

namespace {

constexpr Duration kRetry = std::chrono::seconds(1);
constexpr Duration kStall = std::chrono::seconds(1);
// Minutes for which capacity changes are remembered: no scheduling attempt takes as long.
constexpr size_t kUnblockMemory = 15;
constexpr size_t kCancelBatch = 1000;

io::Deadline at_or_stop(std::optional<MonoTime> at, std::stop_token stop) {
  io::Deadline deadline{.stop = std::move(stop)};
  if (at) deadline.at = *at;
  return deadline;
}

void give_nodes_time(Core& core) {
  const Snapshot snapshot = core.store.snapshot();
  const MonoTime now = core.loop.now();
  snapshot.each_node({}, state::Order::kForward, [&](const state::NodeView& node) {
    if (node.status() != NodeStatus::kDown)
      core.heartbeats.give_time(node.id(), now, snapshot.node_count(), state::edge_settings(node).ping_interval);
    return true;
  });
}

}  // namespace

void Leader::start() {
  STEPPE_ASSERT(!core_.leader);
  core_.leader = true;
  core_.leader_known = true;
  stop_ = std::make_unique<std::stop_source>();
  core_.duties.begin_term();
  restore();

  // The workers and the broker's timer are the scheduler's pipeline, and make no passes.
  scope_.spawn(run_workers());
  scope_.spawn(run_broker_timer());
  scope_.spawn(evaluate_missed_nodes());

  core_.duties.start(Duty::kHeartbeats, std::bind_front(&Leader::expire_heartbeats, this));
  core_.duties.start(Duty::kFailedEvals, std::bind_front(&Leader::reap_failed, this));
  core_.duties.start(Duty::kCanceledEvals, std::bind_front(&Leader::reap_canceled, this));
  core_.duties.start(Duty::kBlockedEvals, std::bind_front(&Leader::retry_blocked, this));
  core_.duties.start(Duty::kGarbage, std::bind_front(&Leader::collect_aged, this));
  core_.duties.start(Duty::kDeployments, std::bind_front(&DeploymentWatcher::look_at_noted, &deployments_));
  core_.duties.start(Duty::kDrains, std::bind_front(&Drainer::advance, &drainer_));
  core_.duties.start(Duty::kPeriodicJobs, std::bind_front(&PeriodicLauncher::launch_due, &periodic_));
  core_.duties.start(Duty::kPurgedJobs, std::bind_front(&PurgedJobs::remove_noted, &purged_));
  if (core_.settings.acl.enabled) start_acl_duties(core_);

  core_.leads.set();
  core_.log.info("leadership established", {{"index", core_.commands.applied_index()}});
}

io::Task<void> Leader::stop() {
  if (!core_.leader) co_return;
  core_.leader = false;
  core_.leads.reset();
  stop_->request_stop();
  co_await core_.duties.end_term();
  co_await scope_.join();
  core_.broker.clear();
  core_.blocked.clear();
  core_.heartbeats.clear();
  core_.log.info("leadership ended");
}

// The broker, the blocked evaluations and the heartbeats are the leader's memory only: made anew from the state.
void Leader::restore() {
  core_.broker.clear();
  core_.blocked.clear();
  core_.heartbeats.clear();
  core_.broker_overflowed = false;
  const Snapshot snapshot = core_.store.snapshot();
  remember_capacity(snapshot);
  snapshot.each_eval({}, state::Order::kForward, [&](const state::EvalView& eval) {
    if (!eval.terminal()) track_eval(core_, state::brief_eval(snapshot, eval.id()));
    purged_.note(snapshot, eval.ns(), eval.job_id());
    return true;
  });
  deployments_.restore(snapshot);
  drainer_.restore(snapshot);
  periodic_.restore(snapshot);
  give_nodes_time(core_);
}

// An earlier leader may have seen room come free, and gone before the evaluation that waited for it was worked on: the
// state still has it blocked. When that was is written in the nodes and in the allocs that ended.
void Leader::remember_capacity(const Snapshot& snapshot) {
  std::map<NodeId, uint64_t> changed;
  snapshot.each_node({}, state::Order::kForward, [&](const state::NodeView& node) {
    if (node.placeable()) changed.emplace(node.id(), node.modify_index());
    return true;
  });
  snapshot.each_alloc({}, state::Order::kForward, [&](const state::AllocView& alloc) {
    if (!alloc.client_terminal()) return true;
    if (const auto node = changed.find(alloc.node_id()); node != changed.end()) node->second = std::max(node->second, alloc.modify_index());
    return true;
  });
  for (const auto& [id, index] : changed) core_.blocked.remember(snapshot.node(id)->computed_class(), id, index);
}

// A leader may have gone between a node's change and storing the evaluations for it. Made again: for nodes that are down
// with allocs that are not yet over, and for system jobs that nothing was done for since a node could take allocs.
io::Task<void> Leader::evaluate_missed_nodes() {
  std::vector<std::pair<NodeId, uint64_t>> lost;
  std::vector<schema::Evaluation> evals;
  {
    const Snapshot snapshot = core_.store.snapshot();
    evals = missed_system_evals(core_, snapshot);
    snapshot.each_node({}, state::Order::kForward, [&](const state::NodeView& node) {
      if (node.status() != NodeStatus::kDown) return true;
      const auto allocs = snapshot.allocs_by_node(node.id());
      if (std::ranges::any_of(allocs, [](const state::AllocView& alloc) { return !alloc.terminal(); })) lost.emplace_back(node.id(), node.modify_index());
      return true;
    });
  }
  for (const auto& [node, index] : lost) {
    if (stop_->stop_requested()) co_return;
    auto stored = co_await store_node_evals(core_, node, index);
    if (!stored.ok()) core_.log.warn("no evaluations for a lost node", {{"node", node}, {"error", stored.error()}});
  }
  auto stored = co_await store_evals(core_, std::move(evals));
  if (!stored.ok()) core_.log.warn("system jobs were not evaluated for new nodes", {{"error", stored.error()}});
}

void Leader::applied(const Snapshot& before, const Snapshot& after, const state::Outcome& outcome) {
  // How long a drain or a deployment has gone on is for whoever saw it begin to say: the next leader, too.
  for (const Change& change : outcome.changes) {
    if (change.table == Table::kNodes) drainer_.note_node(after, NodeId(change.id));
    if (change.table == Table::kDeployments) deployments_.follow(after, DeploymentId(change.id));
  }
  if (!core_.leader) return;
  for (const EvalId& id : outcome.evals) {
    if (after.eval(id)) track_eval(core_, state::brief_eval(after, id));
  }
  for (const Change& change : outcome.changes) {
    switch (change.table) {
      case Table::kNodes: node_changed(before, after, NodeId(change.id), outcome.index); break;
      case Table::kAllocs: alloc_changed(before, after, AllocId(change.id), outcome.index); break;
      case Table::kJobs: job_changed(after, change.key); break;
      case Table::kDeployments:
        deployments_.note(DeploymentId(change.id));
        if (const auto deployment = after.deployment(DeploymentId(change.id))) purged_.note(after, deployment->ns(), deployment->job_id());
        break;
      case Table::kItems: drainer_.note_alloc(); break;  // CSI plugins wait for their node's claims
      case Table::kSchedulerConfig: core_.evals_ready.pulse(); break;
      default: break;
    }
  }
}

void Leader::node_changed(const Snapshot& before, const Snapshot& after, const NodeId& id, uint64_t index) {
  const auto now = after.node(id);
  if (!now) {
    core_.heartbeats.forget(id);
    core_.duties.wake(Duty::kHeartbeats);
    return;
  }
  if (!now->placeable()) return;
  const auto was = before.node(id);
  const bool same = was && was->placeable() && was->computed_class() == now->computed_class() && was->status() == now->status();
  if (!same) free_capacity(*now, index);
}

// An alloc that the client is done with gives its part of the node back.
void Leader::alloc_changed(const Snapshot& before, const Snapshot& after, const AllocId& id, uint64_t index) {
  const auto now = after.alloc(id);
  if (now) deployments_.note(now->deployment_id());
  // It may be preparing the update of a newer deployment.
  const auto newest = now && state::may_prepare_update(*now) ? after.latest_deployment(now->ns(), now->job_id()) : std::nullopt;
  if (newest) deployments_.note(newest->id());
  drainer_.note_alloc();
  if (now && !now->client_terminal()) return;
  const auto was = before.alloc(id);
  if (!was || was->client_terminal()) return;
  purged_.note(after, was->ns(), was->job_id());
  if (const auto node = after.node(was->node_id()); node && node->placeable()) free_capacity(*node, index);
}

void Leader::free_capacity(const state::NodeView& node, uint64_t index) {
  enqueue_unblocked(core_, core_.blocked.unblock(node.computed_class(), index));
  enqueue_unblocked(core_, core_.blocked.unblock_node(node.id(), index));
}

void Leader::job_changed(const Snapshot& after, const std::string& key) {
  periodic_.note(after, key);
  const size_t zero = key.find('\0');
  const auto job = after.job(key.substr(0, zero), key.substr(zero + 1));
  if (!job || job->stop()) core_.blocked.untrack(key);
  if (!job) purged_.note(after, key.substr(0, zero), key.substr(zero + 1));
}

// An operator's configuration, also one that is stored meanwhile, stays.
io::Task<void> Leader::store_scheduler_defaults() {
  const std::stop_token stop = stop_->get_token();
  while (core_.settings.scheduler_defaults && !core_.store.snapshot().scheduler_config() && !stop.stop_requested()) {
    schema::LogSchedulerConfig command;
    *command.mutable_config() = *core_.settings.scheduler_defaults;
    command.set_cas(true);
    const auto done = co_await core_.commands.propose(schema::LOG_SCHEDULER_CONFIG, command);
    if (!done.ok()) static_cast<void>(co_await io::sleep_for(core_.loop, kRetry, stop));
  }
}

// Workers beyond the wanted number stay, and take nothing.
io::Task<void> Leader::run_workers() {
  const std::stop_token stop = stop_->get_token();
  co_await store_scheduler_defaults();
  for (size_t running = 0; !stop.stop_requested();) {
    for (; running < std::max<size_t>(core_.workers, 1); ++running) {
      if (running == workers_.size()) workers_.push_back(std::make_unique<Worker>(core_, applier_, running, worker_threads_));
      scope_.spawn(workers_[running]->run(stop));
    }
    static_cast<void>(co_await core_.workers_changed.wait({.stop = stop}));
  }
}

io::Task<void> Leader::run_broker_timer() {
  const std::stop_token stop = stop_->get_token();
  while (!stop.stop_requested()) {
    core_.broker.expire(core_.loop.now());
    core_.duties.wake(Duty::kFailedEvals);
    static_cast<void>(co_await core_.evals_ready.wait(at_or_stop(core_.broker.next_deadline(), stop)));
    const auto due = core_.broker.next_deadline();
    if (due && *due <= core_.loop.now()) {
      core_.broker.expire(core_.loop.now());
      core_.evals_ready.pulse();
    }
  }
}

io::Task<endpoint::Outcome<>> Leader::expire_heartbeats(DutyPass& pass) {
  // While this loop stood still it read no heartbeats: that is no silence of the nodes.
  const MonoTime now = core_.loop.now();
  if (const auto due = core_.heartbeats.next_deadline(); due && now - *due > kStall) {
    core_.log.warn("this server stood still: all nodes get new time for their heartbeats",
                   {{"for_ms", (now - *due) / std::chrono::milliseconds(1)}});
    give_nodes_time(core_);
  }

  for (const NodeId& node : core_.heartbeats.expire(core_.loop.now())) pass.tasks.spawn(node_missed(node));
  if (const auto due = core_.heartbeats.next_deadline()) pass.again_at(*due);
  co_return endpoint::Outcome<>();
}

io::Task<void> Leader::node_missed(NodeId node) {
  NodeStatus before = NodeStatus::kDown;
  NodeStatus after = NodeStatus::kDown;
  schema::LogNodeStatus command;
  {
    const Snapshot snapshot = core_.store.snapshot();
    const auto view = snapshot.node(node);
    if (!view || view->status() == NodeStatus::kDown) co_return;
    if (view->status() == NodeStatus::kDisconnected && state::is_edge(*view)) co_return;
    if (const auto until = core_.suspects.respite(node, view->datacenter(), core_.loop.now())) {
      core_.heartbeats.set(node, *until);
      core_.duties.wake(Duty::kHeartbeats);
      co_return;
    }
    before = view->status();
    after = status_after_silence(snapshot, *view, core_.loop.wall());
  }
  core_.metrics.count(Metric::kHeartbeatMissed);
  core_.log.warn("node missed its heartbeat", {{"node", node}, {"status", state::text(after)}});
  // A disconnected node is looked at again: at lost_after it is down.
  if (after == NodeStatus::kDisconnected) core_.heartbeats.reset(node, core_.loop.now());
  core_.duties.wake(Duty::kHeartbeats);
  if (before == after) co_return;
  command.set_node_id(node.text());
  command.set_status(std::string(state::text(after)));
  command.set_unix_ns(core_.loop.wall().unix_ns);
  command.set_updated_at(command.unix_ns() / 1'000'000'000);
  command.mutable_event()->set_message("Node heartbeat missed");
  command.mutable_event()->set_subsystem("Cluster");
  command.mutable_event()->set_timestamp(command.unix_ns());
  auto done = co_await core_.commands.propose(schema::LOG_NODE_STATUS, command);
  if (done.ok()) {
    auto stored = co_await store_node_evals(core_, node, done->index);
    if (stored.ok()) co_return;
    core_.log.error("no evaluations for a silent node", {{"node", node}, {"error", stored.error()}});
  } else {
    core_.log.error("silent node keeps its status", {{"node", node}, {"error", done.error()}});
  }
  // Tried again soon: nobody else would.
  if (core_.leader) core_.heartbeats.reset(node, core_.loop.now());
  core_.duties.wake(Duty::kHeartbeats);
}

io::Task<endpoint::Outcome<>> Leader::reap_failed(DutyPass&) {
  while (const auto delivery = core_.broker.dequeue_failed(core_.loop.now()))
    STEPPE_CO_TRY_VOID(co_await end_failed(*delivery));
  co_return endpoint::Outcome<>();
}

// An evaluation that failed three times ends, and one more tries after a while.
io::Task<endpoint::Outcome<>> Leader::end_failed(Delivery delivery) {
  const auto view = core_.store.snapshot().eval(delivery.id);
  if (view && !view->terminal()) {
    schema::Evaluation eval = view->decode();
    const int64_t now = core_.loop.wall().unix_ns;
    const Duration wait = std::chrono::minutes(1) + Duration(static_cast<int64_t>(core_.rng.below(300'000'000'000)));
    schema::Evaluation next = new_eval(core_, eval.namespace_(), eval.job_id(), eval.type(), eval.priority(), "failed-follow-up");
    next.set_job_modify_index(eval.job_modify_index());
    next.set_previous_eval(eval.id());
    next.set_wait(wait.count());
    next.set_wait_until(now + wait.count());
    eval.set_status("failed");
    eval.set_status_description("evaluation reached delivery limit (" + std::to_string(core_.settings.broker.delivery_limit) + ")");
    eval.set_next_eval(next.id());
    eval.set_modify_time(now);
    std::vector<schema::Evaluation> both;
    both.push_back(std::move(eval));
    both.push_back(std::move(next));
    auto done = co_await store_evals(core_, std::move(both));
    if (!done.ok()) {
      static_cast<void>(core_.broker.nack(delivery.id, delivery.token, core_.loop.now()));
      co_return done.error();
    }
  }
  static_cast<void>(core_.broker.ack(delivery.id, delivery.token, core_.loop.now()));
  core_.evals_ready.pulse();
  co_return endpoint::Outcome<>();
}

// Superseded evaluations are marked so in batches. Nobody else knows a batch any more: it is kept until it is stored.
io::Task<endpoint::Outcome<>> Leader::reap_canceled(DutyPass& pass) {
  show_gauges();
  if (pass.is_first || canceled_.empty()) {
    canceled_ = core_.broker.take_cancelable(kCancelBatch);
    const std::vector<EvalId> duplicates = core_.blocked.take_duplicates(kCancelBatch);
    canceled_.insert(canceled_.end(), duplicates.begin(), duplicates.end());
  }

  std::vector<schema::Evaluation> evals;
  {
    const Snapshot snapshot = core_.store.snapshot();
    for (const EvalId& id : canceled_) {
      const auto view = snapshot.eval(id);
      if (!view || view->terminal()) continue;
      schema::Evaluation eval = view->decode();
      const bool was_blocked = view->status() == state::EvalStatus::kBlocked;
      eval.set_status("canceled");
      eval.set_status_description(was_blocked ? "existing blocked evaluation exists for job " + eval.job_id()
                                              : "canceled after more recent eval was processed");
      eval.set_modify_time(core_.loop.wall().unix_ns);
      evals.push_back(std::move(eval));
    }
  }

  STEPPE_CO_TRY_VOID(co_await store_evals(core_, std::move(evals)));
  canceled_.clear();
  co_return endpoint::Outcome<>();
}

io::Task<endpoint::Outcome<>> Leader::retry_blocked(DutyPass& pass) {
  if (pass.is_first) {
    minutes_ = {core_.commands.applied_index()};
    co_return endpoint::Outcome<>();
  }

  enqueue_unblocked(core_, core_.blocked.unblock_failed());
  if (core_.broker_overflowed && core_.broker.size() < core_.settings.broker.capacity / 2) {
    core_.broker_overflowed = false;
    const Snapshot snapshot = core_.store.snapshot();
    snapshot.each_eval({}, state::Order::kForward, [&](const state::EvalView& eval) {
      if (eval.status() == state::EvalStatus::kPending) track_eval(core_, state::brief_eval(snapshot, eval.id()));
      return true;
    });
  }

  minutes_.push_back(core_.commands.applied_index());
  if (minutes_.size() > kUnblockMemory) {
    core_.blocked.prune(minutes_.front());
    minutes_.pop_front();
  }
  co_return endpoint::Outcome<>();
}

io::Task<endpoint::Outcome<>> Leader::collect_aged(DutyPass&) {
  STEPPE_CO_TRY_VOID(co_await collect_garbage(core_, GcScope::kAged));
  co_return endpoint::Outcome<>();
}

void Leader::show_gauges() {
  const EvalBroker::Stats broker = core_.broker.stats();
  core_.metrics.set(Metric::kBrokerReady, static_cast<double>(broker.ready));
  core_.metrics.set(Metric::kBrokerUnacked, static_cast<double>(broker.unacked));
  core_.metrics.set(Metric::kBrokerPending, static_cast<double>(broker.pending));
  core_.metrics.set(Metric::kBrokerWaiting, static_cast<double>(broker.waiting));
  core_.metrics.set(Metric::kBrokerCancelable, static_cast<double>(broker.cancelable));
  core_.metrics.set(Metric::kBrokerFailed, static_cast<double>(broker.failed));
  core_.metrics.set(Metric::kBlockedTotal, static_cast<double>(core_.blocked.size()));
  core_.metrics.set(Metric::kBlockedEscaped, static_cast<double>(core_.blocked.escaped()));
  core_.metrics.set(Metric::kPlanQueueDepth, static_cast<double>(applier_.depth()));
  core_.metrics.set(Metric::kHeartbeatActive, static_cast<double>(core_.heartbeats.size()));
  core_.metrics.set(Metric::kBlockingQueries, static_cast<double>(core_.blocking_queries));
}

}  // namespace steppe::server
