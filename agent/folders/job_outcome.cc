#include "agent/folders/job_outcome.h"

#include <algorithm>
#include <format>
#include <map>

#include "agent/model/advice/command_line.h"
#include "agent/monitoring/conditions/findings.h"
#include "agent/monitoring/overview/job_state.h"
#include "agent/server/fleets/device_status.h"
#include "agent/server/jobs/job_endpoint.h"

namespace steppe::folders {
namespace {

namespace device_state = server::device_state;

// Those that mean that an instance does not serve, although it may be running.
constexpr std::string_view kUnhealthyConditions[] = {conditions::kTaskFailing.name,  conditions::kServiceDown.name,
                                                     conditions::kCheckFailing.name, conditions::kUnplaced.name,
                                                     conditions::kWaitsForHome.name, conditions::kDataMissing.name,
                                                     conditions::kTaskWaiting.name,  conditions::kTaskHeldBack.name,
                                                     conditions::kRouteRefused.name, conditions::kServiceStarting.name};

struct Progress {
  std::string waits_for = {}, failure = {};  // Neither: it has settled.
  std::map<std::string, int64_t> excused = {};  // how many nodes are not awaited, by the reason
  int64_t on_probation = 0;
};

// Returns "" for a node that is awaited.
std::string excuse_of(const schema::Job& job, const schema::JobDevice& device) {
  if (!device.online()) return job.type() == "system" ? "offline" : "";
  if (!device.rule().empty() && device.target() != job.version()) return "held";
  if (device.state() == device_state::kPaused) return "a task is paused";
  if (device.state() == device_state::kLocked) return "a task holds its update lock";
  return device.state() == device_state::kLeftBehind ? "left behind on an earlier version" : "";
}

Progress progress_of_nodes(const state::Snapshot& snapshot, const overview::Unheard& unheard, const schema::Job& job) {
  const schema::JobDevices fleet = server::describe_devices(snapshot, *snapshot.job(job.namespace_(), job.id()));
  if (std::ranges::contains(fleet.stopped(), job.version(), &schema::StoppedVersion::version))
    return {.failure = "its version has failed on too many devices"};

  Progress progress;
  int64_t busy = 0, queued = 0;
  bool is_stalled = false;  // Those that wait for their turn are behind a node that is not awaited.
  for (const schema::JobDevice& device : fleet.devices()) {
    const std::string& state = device.state();
    is_stalled = is_stalled || state == device_state::kPaused || state == device_state::kLocked;
    const bool is_unheard = unheard.has(snapshot, snapshot.node(NodeId::parse(device.node_id()).value_or(NodeId())));

    if (const std::string excuse = excuse_of(job, device); !excuse.empty()) ++progress.excused[excuse];
    else if (is_unheard || state == device_state::kUpdating || state == device_state::kFailing) ++busy;
    else if (state == device_state::kWaiting) ++queued;
    else if (device.reason().starts_with("On probation")) ++progress.on_probation;
  }

  schema::JobOverviewReply overview;
  overview::describe_state(snapshot, unheard, job, overview);
  const auto has_all = [](const schema::OverviewGroup& group) {
    return group.running() + group.completed() + group.paused() >= group.wanted();
  };
  const bool lacks_instances = job.type() == "service" && !std::ranges::all_of(overview.groups(), has_all);
  const auto is_idle = [](const schema::JobDevice& device) { return device.state() == device_state::kNotRunning; };
  if (progress.excused.empty() && !fleet.devices().empty() && std::ranges::all_of(fleet.devices(), is_idle))
    progress.waits_for = "it runs on no node: " + fleet.devices(0).reason();
  else if (busy > 0 || (!is_stalled && (queued > 0 || lacks_instances)))
    progress.waits_for = overview.detail().empty() ? "its instances" : overview.detail();
  return progress;
}

Progress progress_of_run(const state::Snapshot& snapshot, const overview::Unheard& unheard, const schema::Job& job) {
  schema::JobOverviewReply overview;
  overview::describe_state(snapshot, unheard, job, overview);
  if (overview.state() == "failed") return {.failure = "its run has failed"};
  if (overview.state() == "task paused") return {.excused = {{"a task is paused", 1}}};
  if (overview.state() == "completed" || overview.state() == "scaled to zero") return {};
  return {.waits_for = "it has not completed: " + overview.detail()};
}

Progress progress_of(const state::Snapshot& snapshot, const overview::Unheard& unheard, const schema::Job& job) {
  for (const state::EvalView& eval : snapshot.evals_by_job(job.namespace_(), job.id())) {
    if (eval.status() == state::EvalStatus::kPending && eval.wait_until() == 0)
      return {.waits_for = "it is being scheduled"};
  }
  if (job.type().ends_with("batch")) return progress_of_run(snapshot, unheard, job);

  Progress progress = progress_of_nodes(snapshot, unheard, job);
  const auto latest = snapshot.latest_deployment(job.namespace_(), job.id());
  const schema::Deployment deployment = latest ? latest->decode() : schema::Deployment();
  if (deployment.job_version() != job.version() || deployment.job_create_index() != job.create_index()) return progress;

  const auto needs_promotion = [](const auto& group) {
    return group.second.desired_canaries() > 0 && !group.second.auto_promote() && !group.second.promoted();
  };
  const std::string promote = CommandLine("job promote").in(job.namespace_()).operand(job.id()).quoted();
  if (deployment.status() == "failed" && !progress.waits_for.empty()) progress.failure = "its deployment has failed";
  if (deployment.status() == "paused") progress.failure = "its deployment is paused";
  if (deployment.status() == "running" && (progress.excused.empty() || !progress.waits_for.empty())) {
    const bool needs_owner = std::ranges::any_of(deployment.task_groups(), needs_promotion);
    progress.waits_for = needs_owner ? "its canaries need " + promote : "its deployment is running";
  }
  return progress;
}

void add_cause(const std::vector<schema::Condition>& conditions, const schema::FolderKey& key, Progress& progress) {
  std::string& reason = progress.failure.empty() ? progress.waits_for : progress.failure;
  const auto cause = std::ranges::find_if(conditions, [&](const schema::Condition& condition) {
    if (condition.kind() == conditions::kDownloadFailing.name || condition.kind() == conditions::kDeploymentFailed.name)
      return !reason.empty();
    return std::ranges::contains(kUnhealthyConditions, condition.kind());
  });

  if (cause != conditions.end())
    reason += std::format("{}{} Next: {}", reason.empty() ? "" : ". ", cause->cause(), cause->next_step());
  else if (!reason.empty())
    reason += ". See " + CommandLine("job status").in(key.namespace_()).operand(key.name()).quoted();
}

// Also keeps the entry's outcome up to date, if it is of these inputs.
Progress outcome_of(const state::Snapshot& snapshot, const overview::Unheard& unheard,
                    const std::vector<schema::Condition>& conditions, const schema::FolderObject& object,
                    schema::FolderEntry& entry) {
  const Standing standing(snapshot, entry, object);
  const std::optional<schema::Job>& job = standing.stored;
  const std::string recorded = standing.was_submitted ? entry.failure() : "";

  if (!standing.undone.empty()) {
    Progress undone{.failure = standing.undone};
    if (recorded.empty()) add_cause(conditions, object.key(), undone);
    entry.set_failure(undone.failure);
    if (!std::ranges::contains(entry.earlier_specs(), standing.spec)) entry.add_earlier_specs(standing.spec);
    return undone;
  }

  if (!recorded.empty() && (!standing.holds || job->stop() || entry.lacks_files())) return {.failure = recorded};
  if (!job || job->stop())
    return {.failure = object.starts_stopped() || (!job && entry.runs_once()) ? "" : "it was stopped meanwhile"};
  if (standing.was_submitted && !standing.holds && !entry.spec().empty())
    return {.failure = "the folder's version was replaced meanwhile"};
  if (!server::has_own_work(*job)) return {};

  Progress progress = progress_of(snapshot, unheard, *job);
  add_cause(conditions, object.key(), progress);
  const auto conflict = std::ranges::find(conditions, conditions::kBindConflict.name, &schema::Condition::kind);
  if (conflict != conditions.end()) progress.failure = conflict->cause() + " Next: " + conflict->next_step();

  // A failed deployment is collected, and its job goes on waiting. A paused one may be resumed.
  if (progress.failure.empty() && !progress.waits_for.empty()) progress.failure = recorded;
  if (standing.was_submitted && !progress.failure.starts_with("its deployment is paused")) {
    if (recorded.empty() || progress.failure.empty()) entry.set_failure(progress.failure);
    entry.set_lacks_files(conflict != conditions.end());
  }
  return progress;
}

}  // namespace

void judge_outcome(const state::Snapshot& snapshot, const overview::Unheard& unheard,
                   const std::vector<schema::Condition>& conditions, const schema::FolderObject& object,
                   schema::FolderEntry& entry, schema::FolderVerdict& verdict) {
  const Progress progress = outcome_of(snapshot, unheard, conditions, object, entry);
  verdict.set_state(!progress.failure.empty() ? "failed" : progress.waits_for.empty() ? "settled" : "waiting");
  verdict.set_reason(progress.failure.empty() ? progress.waits_for : progress.failure);
  if (verdict.state() != "settled") return;

  for (const auto& [why, count] : progress.excused)
    verdict.add_notes(std::format("not awaited on {}: {}", conditions::counted(count, "node"), why));
  if (progress.on_probation > 0) {
    verdict.add_notes(std::format("on probation on {}, where a crash can still revert it",
                                  conditions::counted(progress.on_probation, "node")));
  }
}

}  // namespace steppe::folders
