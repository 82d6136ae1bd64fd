#include "agent/cli/compose/release_start.h"

#include <algorithm>
#include <format>
#include <set>

#include "agent/cli/compose/blocking_reads.h"
#include "agent/cli/compose/deployed_project.h"
#include "agent/cli/compose/local_project.h"
#include "agent/model/schedule/pause.h"
#include "init/base/text.h"

namespace steppe::cli {
namespace {

// A deployment's end need not change an allocation.
constexpr Duration kDeploymentLook = std::chrono::seconds(2);
constexpr Duration kSilentWait = std::chrono::seconds(20);

bool has_failed_to_start(const schema::TaskState& state) {
  constexpr std::string_view kFailures[] = {"Driver Failure", "Setup Failure", "Failed Validation",
                                            "Failed Artifact Download", "Task hook failed"};
  const auto is_failure = [&](const schema::TaskEvent& event) {
    return std::ranges::contains(kFailures, event.type());
  };
  return state.started_at() == 0 && std::ranges::any_of(state.events(), is_failure);
}

void add_replica(const schema::AllocListStub& alloc, ReleaseStart& start) {
  const auto& verdict = alloc.deployment_status();
  if ((verdict.has_healthy() && !verdict.healthy()) || model::has_paused_task(alloc)) start.has_trouble = true;
  if (alloc.task_states().empty())
    start.waiting = std::format("node {} has not taken {} yet", alloc.node_name(), alloc.task_group());

  for (const auto& [task, state] : alloc.task_states()) {
    if (state.failed() || has_failed_to_start(state)) start.has_trouble = true;
    if (state.started_at() != 0) continue;
    start.waiting =
        std::format("{}: {}", task, state.events().empty() ? "pending" : state.events().rbegin()->display_message());
  }
}

void tell_later_replicas(Context& context, const ReleaseStart& start) {
  for (const auto& [group, count] : start.later) {
    context.ui().line(
        std::format("{}: the servers replace {} more, one after another. `compose up --wait` waits for that",
                    printable(group), count));
  }
}

}  // namespace

ReleaseStart start_of_release(const schema::Deployment& deployment, const schema::JobAllocationsReply& allocs) {
  ReleaseStart start;
  std::map<std::string, int64_t> placed;
  for (const schema::AllocListStub& alloc : allocs.allocations()) {
    if (alloc.job_version() != deployment.job_version() || alloc.desired_status() != "run") continue;
    if (!deployment.task_groups().contains(alloc.task_group())) continue;

    ++placed[alloc.task_group()];
    add_replica(alloc, start);
  }

  for (const auto& [name, group] : deployment.task_groups()) {
    if (placed[name] >= group.desired_total()) continue;
    start.later[name] = group.desired_total() - placed[name];
    if (placed[name] == 0 && start.waiting.empty()) start.waiting = name + " is not placed yet";
  }
  return start;
}

io::Task<Result<bool>> await_release_start(Context& context, std::string eval_id) {
  if (eval_id.empty()) co_return true;
  const MonoTime begun = context.loop().now();
  STEPPE_CO_TRY(const schema::Evaluation eval, co_await await_evaluation(context, std::move(eval_id)));
  if (eval.status() != "complete" || !eval.failed_tg_allocs().empty() || eval.deployment_id().empty()) co_return false;

  BlockingRead watch(context, project_path(eval.job_id()) + "/allocations", "Allocations");
  schema::Deployment deployment;
  MonoTime next_look = begun;
  std::set<std::string> told;
  while (context.loop().now() < begun + kStartLimit) {
    if (context.loop().now() >= next_look) {
      deployment.Clear();
      STEPPE_CO_TRY_VOID(co_await context.get_into("/v1/deployment/" + eval.deployment_id(), {}, &deployment));
      if (deployment.status() != "running") co_return false;
      next_look = context.loop().now() + kDeploymentLook;
    }

    schema::JobAllocationsReply allocs;
    STEPPE_CO_TRY_VOID(co_await watch.next(allocs, next_look));
    const ReleaseStart start = start_of_release(deployment, allocs);
    if (start.has_trouble) co_return false;
    if (start.waiting.empty()) {
      tell_later_replicas(context, start);
      co_return true;
    }

    if (context.loop().now() > begun + kSilentWait && told.insert(start.waiting).second)
      context.ui().line("Waiting: " + printable(start.waiting));
  }
  co_return false;
}

}  // namespace steppe::cli
