#include "agent/server/restarts/restart_rules.h"

#include <algorithm>
#include <format>

#include "agent/schema/alloc.pb.h"
#include "agent/schema/task_download.h"
#include "agent/server/services/alloc_health.h"
#include "agent/state/tables/tables.h"

namespace steppe::restarts {
namespace {

std::vector<state::AllocView> allocs_left(const state::Snapshot& snapshot, const schema::RollingRestart& restart) {
  const AllocId last = AllocId::parse(restart.alloc_id()).value_or(AllocId());
  auto allocs = snapshot.allocs_by_job(restart.namespace_(), restart.job_id(), state::Incarnation::kCurrent);
  std::erase_if(allocs, [&](const state::AllocView& alloc) {
    return alloc.terminal() || alloc.client_status() != state::ClientStatus::kRunning ||
           alloc.create_index() > restart.start_index() || alloc.id() <= last;
  });
  return allocs;
}

}  // namespace

std::string restart_key(std::string_view space, std::string_view job_id) { return std::format("{}/{}", space, job_id); }

std::optional<schema::RollingRestart> stored_restart(const state::Snapshot& snapshot, std::string_view space,
                                                     std::string_view job_id) {
  const auto job = snapshot.job(space, job_id);
  schema::RollingRestart restart;
  if (!job || !tables::kJobRestarts.read(snapshot, restart_key(space, job_id), restart) ||
      restart.start_index() < job->create_index())
    return std::nullopt;
  return restart;
}

Result<schema::RollingRestart> plan_restart(const state::Snapshot& snapshot, const state::JobView& job) {
  if (const auto last = stored_restart(snapshot, job.ns(), job.id()); last && last->status() == kRunning)
    return Error(Code::kInvalid, "the job is being restarted already: wait for that, or cancel it");
  if (const auto deployment = snapshot.latest_deployment(job.ns(), job.id()); deployment && deployment->active())
    return Error(Code::kInvalid, "the job is being deployed: wait for the deployment to end");

  schema::RollingRestart restart;
  restart.set_namespace_(std::string(job.ns()));
  restart.set_job_id(std::string(job.id()));
  restart.set_job_modify_index(job.job_modify_index());
  restart.set_start_index(snapshot.index());
  restart.set_status(kRunning);

  choose_next(snapshot, restart);
  if (restart.total() == 0) return Error(Code::kInvalid, "the job has no running allocation to restart");
  return restart;
}

void choose_next(const state::Snapshot& snapshot, schema::RollingRestart& restart) {
  const std::vector<state::AllocView> left = allocs_left(snapshot, restart);
  restart.set_total(restart.done() + std::ssize(left));
  restart.clear_restarts_before();
  if (left.empty()) return restart.set_status(kComplete);

  const state::AllocView view = std::ranges::min(left, {}, &state::AllocView::id);
  const schema::Allocation next = view.decode(state::WithJob::kNo);
  restart.set_alloc_id(next.id());
  restart.set_checks_before(server::count_checks(snapshot, view));
  for (const auto& [task, state] : next.task_states()) {
    if (state.state() == "running") (*restart.mutable_restarts_before())[task] = state.restarts();
  }
}

Progress progress_of(const state::Snapshot& snapshot, const schema::RollingRestart& restart) {
  using Stage = Progress::Stage;
  const auto view = snapshot.alloc(AllocId::parse(restart.alloc_id()).value_or(AllocId()));
  if (!view || view->desired_status() != state::DesiredStatus::kRun) return {Stage::kEnded, "it was stopped"};
  if (view->client_status() == state::ClientStatus::kComplete) return {Stage::kCompleted};
  if (view->terminal()) return {Stage::kEnded, "it has failed"};

  const schema::Allocation alloc = view->decode(state::WithJob::kYes);
  const auto group = std::ranges::find(alloc.job().task_groups(), alloc.task_group(), &schema::TaskGroup::name);
  if (group == alloc.job().task_groups().end()) return {Stage::kEnded, "its group is gone"};

  Progress out{Stage::kStarting,
               server::health_obstacle(snapshot, *view, server::Disruption::kRestart, restart.checks_before())};
  out.download_stamp = schema::download_stamp(alloc);
  if (group->update().has_min_healthy_time()) out.min_healthy_time = Duration(group->update().min_healthy_time());
  if (group->update().healthy_deadline() > 0) out.healthy_deadline = Duration(group->update().healthy_deadline());

  for (const auto& [task, state] : alloc.task_states()) {
    const auto before = restart.restarts_before().find(task);
    if (before == restart.restarts_before().end()) continue;

    out.restarts += state.restarts();
    if (state.state() == "running" && state.restarts() <= before->second) out.stage = Stage::kNotRestarted;
  }

  if (out.stage == Stage::kNotRestarted) out.obstacle = "its node has not restarted it";
  if (out.obstacle.empty()) out.stage = Stage::kHealthy;
  return out;
}

}  // namespace steppe::restarts
