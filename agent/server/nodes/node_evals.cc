#include "agent/server/nodes/node_evals.h"

#include <algorithm>

#include "agent/model/update_kind.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/job.pb.h"
#include "agent/schema/plan.pb.h"
#include "agent/server/core/eval_writes.h"
#include "agent/state/edge/edge_nodes.h"
#include "agent/state/job_key.h"

namespace steppe::server {

using endpoint::Outcome;
using state::JobType;
using state::NodeStatus;

bool node_change_matters(NodeStatus before, NodeStatus after) {
  if (before == after) return false;
  if (after == NodeStatus::kReady) return before == NodeStatus::kInitializing || before == NodeStatus::kDown || before == NodeStatus::kDisconnected;
  return after == NodeStatus::kDown || after == NodeStatus::kDisconnected || before == NodeStatus::kDisconnected;
}

namespace {

// Runs on every node that it may, whenever that comes. A sysbatch job does not follow nodes.
bool everywhere(const state::JobView& job) {
  return job.type() == JobType::kSystem && !job.stop();
}

// Whether it is a sysbatch job that still waits for this edge node.
bool waits_for_node(const state::Snapshot& snapshot, const state::JobView& job, const NodeId& id, WallTime now) {
  const auto node = job.type() == JobType::kSysBatch && !job.stop() ? snapshot.node(id) : std::nullopt;
  if (!node || !node->placeable() || !state::is_edge(*node)) return false;

  const auto is_its_run = [&](const state::AllocView& alloc) {
    return alloc.job().create_index() == job.create_index() && alloc.job_id() == job.id() && alloc.job().version() == job.version();
  };
  if (std::ranges::any_of(snapshot.allocs_by_node(id), is_its_run)) return false;

  const schema::Job spec = job.decode();
  const bool only_launches = spec.has_periodic() || (spec.has_parameterized_job() && !spec.dispatched());
  return !only_launches && now < WallTime{spec.submit_time()} + state::edge_settings(*node).batch_deadline;
}

}  // namespace

std::vector<schema::Evaluation> node_evals(Core& core, const state::Snapshot& snapshot, const NodeId& node, uint64_t node_index) {
  struct Affected {
    std::string ns, id;
    JobType type;
    int32_t priority;
    uint64_t modify_index;
  };
  std::map<std::string, Affected> jobs;
  for (const state::AllocView& alloc : snapshot.allocs_by_node(node)) {
    if (alloc.client_terminal()) continue;
    const state::JobSpecView job = alloc.job();
    jobs.try_emplace(state::job_key(job.ns(), job.id()), Affected{std::string(job.ns()), std::string(job.id()), job.type(), job.priority(), job.job_modify_index()});
  }
  for (const JobType type : {JobType::kSystem, JobType::kSysBatch}) {
    for (const state::JobView& job : snapshot.jobs_by_type(type)) {
      if (!everywhere(job) && !waits_for_node(snapshot, job, node, core.loop.wall())) continue;
      jobs.try_emplace(state::job_key(job.ns(), job.id()), Affected{std::string(job.ns()), std::string(job.id()), job.type(), job.priority(), job.job_modify_index()});
    }
  }
  std::vector<schema::Evaluation> evals;
  for (const auto& [key, job] : jobs) {
    schema::Evaluation eval = new_eval(core, job.ns, job.id, state::text(job.type), job.priority, "node-update");
    eval.set_node_id(node.text());
    eval.set_node_modify_index(node_index);
    eval.set_job_modify_index(job.modify_index);
    evals.push_back(std::move(eval));
  }
  return evals;
}

std::vector<schema::Evaluation> missed_system_evals(Core& core, const state::Snapshot& snapshot) {
  uint64_t newest = 0;
  snapshot.each_node({}, state::Order::kForward, [&](const state::NodeView& node) {
    if (node.placeable()) newest = std::max(newest, node.modify_index());
    return true;
  });
  std::vector<schema::Evaluation> evals;
  snapshot.each_job({}, state::Order::kForward, [&](const state::JobView& job) {
    if (!everywhere(job)) return true;
    const bool seen = std::ranges::any_of(snapshot.evals_by_job(job.ns(), job.id()), [&](const state::EvalView& eval) {
      return eval.status() == state::EvalStatus::kPending || eval.decode().snapshot_index() >= newest;
    });
    if (seen) return true;
    schema::Evaluation eval = new_eval(core, job.ns(), job.id(), state::text(job.type()), job.priority(), "node-update");
    eval.set_job_modify_index(job.job_modify_index());
    evals.push_back(std::move(eval));
    return true;
  });
  return evals;
}

io::Task<Outcome<StoredEvals>> store_node_evals(Core& core, NodeId node, uint64_t node_index) {
  std::vector<schema::Evaluation> evals = node_evals(core, core.store.snapshot(), node, node_index);
  StoredEvals stored;
  for (const schema::Evaluation& eval : evals) stored.ids.push_back(eval.id());
  if (stored.ids.empty()) co_return stored;
  STEPPE_CO_TRY(const state::Outcome done, co_await store_evals(core, std::move(evals)));
  stored.index = done.index;
  co_return stored;
}

NodeStatus status_after_silence(const state::Snapshot& snapshot, const state::NodeView& node, WallTime now) {
  if (state::is_edge(node)) return NodeStatus::kDisconnected;
  if (node.status() != NodeStatus::kReady && node.status() != NodeStatus::kDisconnected) return NodeStatus::kDown;
  for (const state::AllocView& view : snapshot.allocs_by_node(node.id())) {
    if (view.terminal()) continue;
    const schema::Job job = view.job().decode();
    const schema::TaskGroup* group = model::find_group(job, view.task_group());
    if (group == nullptr || !group->has_disconnect() || group->disconnect().lost_after() <= 0) continue;
    if (view.client_status() != state::ClientStatus::kUnknown) return NodeStatus::kDisconnected;
    // Unknown since when: the last time it became so.
    int64_t since = 0;
    const schema::Allocation alloc = view.decode(state::WithJob::kNo);
    for (const schema::AllocState& change : alloc.alloc_states()) {
      if (change.value() == "unknown") since = std::max(since, change.time());
    }
    if (since + group->disconnect().lost_after() > now.unix_ns) return NodeStatus::kDisconnected;
  }
  return NodeStatus::kDown;
}

}  // namespace steppe::server
