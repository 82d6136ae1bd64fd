// The method by which a node asks about groups that may run on other nodes.
#include "agent/model/groups/start_order.h"

#include "agent/model/update_kind.h"
#include "agent/schema/alloc.pb.h"
#include "agent/server/core/query.h"
#include "agent/server/homes/homes.h"
#include "agent/server/nodes/node_endpoint.h"
#include "agent/state/row_facts.h"

namespace steppe::server {
namespace {

using model::GroupProgress;

// An allocation that nobody judges is healthy while it runs.
GroupProgress::Stage reported_stage(const state::AllocView& alloc) {
  using enum GroupProgress::Stage;
  if (alloc.client_status() == state::ClientStatus::kComplete) return kCompleted;
  if (alloc.client_status() != state::ClientStatus::kRunning) return kPending;

  const schema::Allocation reported = alloc.decode(state::WithJob::kNo);
  const auto has_ended = [](const auto& task) { return task.second.state() == "dead" && !task.second.failed(); };
  if (!reported.task_states().empty() && std::ranges::all_of(reported.task_states(), has_ended)) return kCompleted;

  const bool judged = !alloc.deployment_id().nil() || state::has_deployment_status(alloc);
  return alloc.healthy().value_or(!judged) ? kHealthy : kStarted;
}

std::string awaited_by(const state::Snapshot& snapshot, const state::AllocView& alloc) {
  const schema::Job job = alloc.job().decode();
  const schema::TaskGroup* group = model::find_group(job, alloc.task_group());
  if (group == nullptr) return "";

  const std::vector<model::GroupDependency> dependencies = model::dependencies_of(*group);
  std::vector<GroupProgress> others;
  for (const auto& other : snapshot.allocs_by_job(alloc.ns(), alloc.job_id(), state::Incarnation::kCurrent)) {
    if (!std::ranges::contains(dependencies, other.task_group(), &model::GroupDependency::group)) continue;

    const bool failed = other.client_status() == state::ClientStatus::kFailed || !other.healthy().value_or(true);
    const bool outdated = other.job().version() < job.version();
    const bool stopped = other.desired_status() != state::DesiredStatus::kRun;
    if (stopped && (!failed || outdated)) continue;
    others.push_back({std::string(other.task_group()), stopped ? GroupProgress::Stage::kPending : reported_stage(other),
                      failed, outdated});
  }
  return model::unmet_dependency(job, dependencies, others);
}

}  // namespace

Homes::Done Homes::start_order(const schema::StartOrderRequest& request, const Call& call,
                               schema::StartOrderReply& reply) {
  STEPPE_CO_TRY(const Uuid id, parse_id("alloc", request.alloc_id()));

  auto look = [&](const state::Snapshot& snapshot, std::vector<state::WatchKey>& keys) -> endpoint::Outcome<uint64_t> {
    STEPPE_TRY(const state::NodeView node, node_of_request(snapshot, request.node_id(), request.secret_id()));
    const auto alloc = snapshot.alloc(AllocId(id));
    if (!alloc || alloc->node_id() != node.id()) return endpoint::not_found("alloc");

    reply.set_waiting_for(awaited_by(snapshot, *alloc));
    keys.clear();
    if (!reply.waiting_for().empty() && reply.waiting_for() == request.waiting_for())
      keys.push_back(state::WatchKey::of_job(state::Table::kAllocs, alloc->ns(), alloc->job_id()));
    return snapshot.index();
  };

  schema::QueryOptions options = request.query();
  options.set_min_query_index(UINT64_MAX);  // No index ends its wait.
  co_return co_await answer(core_, options, call, reply.mutable_meta(), look);
}

}  // namespace steppe::server
