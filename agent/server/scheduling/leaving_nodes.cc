#include "agent/server/scheduling/leaving_nodes.h"

#include <algorithm>

#include "agent/schema/job.pb.h"

namespace steppe::server {
namespace {

bool says_where_it_likes_to_run(const schema::Job& job) {
  const auto of_task = [](const schema::Task& task) { return !task.affinities().empty(); };
  const auto of_group = [&](const schema::TaskGroup& group) {
    return !group.spreads().empty() || !group.affinities().empty() || std::ranges::any_of(group.tasks(), of_task);
  };
  return !job.spreads().empty() || !job.affinities().empty() || std::ranges::any_of(job.task_groups(), of_group);
}

}  // namespace

scheduler::Outcome schedule_to_stay(scheduler::Scheduler& scheduler, const schema::Evaluation& eval,
                                    const state::Snapshot& snapshot, const scheduler::Options& options,
                                    const std::vector<NodeId>* leaving) {
  const bool drained = leaving != nullptr && !leaving->empty() && eval.triggered_by() == "node-drain";
  const auto job = drained ? snapshot.job(eval.namespace_(), eval.job_id()) : std::nullopt;
  if (job && job->type() == state::JobType::kService && !says_where_it_likes_to_run(job->decode())) {
    auto avoided = std::make_shared<std::vector<NodeId>>(*leaving);
    if (options.silent != nullptr) avoided->insert(avoided->end(), options.silent->begin(), options.silent->end());
    scheduler::Options choosy = options;
    choosy.silent = std::move(avoided);
    scheduler::Outcome outcome = scheduler.schedule(eval, snapshot, choosy);
    if (outcome.eval.failed_tg_allocs().empty() && outcome.plan.node_preemptions().empty()) return outcome;
  }
  return scheduler.schedule(eval, snapshot, options);
}

}  // namespace steppe::server
