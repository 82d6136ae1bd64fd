#include "agent/server/jobs/deployment_watcher.h"

#include <utility>

#include "agent/fleets/fleet.h"
#include "agent/model/pinned_image.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/job.pb.h"
#include "agent/schema/log.pb.h"
#include "agent/schema/plan.pb.h"
#include "agent/server/core/duty_list.h"
#include "agent/server/core/item_batch.h"
#include "agent/server/core/version_origin.h"
#include "agent/server/jobs/deployment_waits.h"
#include "agent/server/jobs/stateless_revert.h"
#include "agent/state/job_key.h"
#include "agent/state/tables/tables.h"

namespace steppe::server {

using endpoint::Outcome;
using state::Snapshot;
using Act = DeploymentVerdict::Act;

namespace {

// A version of a system job that fails on its late nodes is none to go back to.
io::Task<Outcome<>> revoke_stability_of(Core& core, DeploymentId id) {
  const Snapshot snapshot = core.store.snapshot();
  const auto view = snapshot.deployment(id);
  const auto job = view && view->active() ? snapshot.job(view->ns(), view->job_id()) : std::nullopt;
  if (!job || job->type() != state::JobType::kSystem || job->version() != view->job_version() || !job->stable()) co_return Outcome<>();
  co_return co_await revoke_stability(core, std::string(job->ns()), std::string(job->id()), job->version());
}

// A fleet goes by its own record of stopped versions, and not by its deployments.
io::Task<Outcome<>> stop_for_fleet(Core& core, DeploymentId id, std::string_view why, bool rollback) {
  ItemBatch batch;
  {
    const Snapshot snapshot = core.store.snapshot();
    const auto view = snapshot.deployment(id);
    const auto job = view && view->active() ? snapshot.job(view->ns(), view->job_id()) : std::nullopt;
    const schema::Job spec = job ? job->decode() : schema::Job();
    const std::optional<fleets::Fleet> fleet = fleets::Fleet::of(snapshot, spec);
    if (!fleet || fleet->stopped(view->job_version()) != nullptr) co_return Outcome<>();

    schema::JobReleases releases = fleet->releases();
    schema::StoppedVersion& stopped = *releases.add_stopped();
    stopped.set_version(view->job_version());
    stopped.set_reason(std::string(why));
    stopped.set_revert(rollback);
    const std::string key = state::job_key(job->ns(), job->id());
    batch.put(tables::kJobReleases, key, releases).if_index(tables::kJobReleases.row_index(snapshot, key));
  }
  STEPPE_CO_TRY_VOID(co_await batch.commit(core));
  co_return Outcome<>();
}

struct Reversion {
  std::string description;
  std::optional<schema::Job> job;  // to register
  uint64_t version = 0;
};

Reversion reversion_of(Core& core, const Snapshot& snapshot, const state::JobView& job, std::string_view why) {
  std::vector<schema::Job> versions;
  for (const state::JobVersionView& version : snapshot.job_versions(job.ns(), job.id())) versions.push_back(version.decode());
  const Rollback chosen = choose_rollback(why, job.decode(), versions);
  if (chosen.job == nullptr) return {chosen.description};

  schema::Job reverted = *chosen.job;
  model::pin_former_images(job.decode(), reverted);
  reverted.set_stable(false);
  reverted.clear_version_tag();
  reverted.set_submit_time(core.loop.wall().unix_ns);
  return {chosen.description, std::move(reverted), chosen.job->version()};
}

}  // namespace

io::Task<Outcome<>> revoke_stability(Core& core, std::string space, std::string job_id, uint64_t version) {
  schema::LogJobStability command;
  command.set_namespace_(std::move(space));
  command.set_job_id(std::move(job_id));
  command.set_job_version(version);
  STEPPE_CO_TRY_VOID(co_await core.commands.propose(schema::LOG_JOB_STABILITY, command));
  co_return Outcome<>();
}

io::Task<Outcome<>> revert_to_stable(Core& core, std::string space, std::string job_id, uint64_t version) {
  schema::LogJobRegister command;
  {
    const Snapshot snapshot = core.store.snapshot();
    const auto job = snapshot.job(space, job_id);
    if (!job || job->version() != version) co_return Outcome<>();
    Reversion reversion = reversion_of(core, snapshot, *job, "a version has failed on its devices");
    if (!reversion.job) co_return Outcome<>();

    core.log.info(reversion.description, {{"job", job_id}});
    *command.mutable_job() = *std::move(reversion.job);
    *command.mutable_eval() = new_eval(core, space, job_id, state::text(job->type()), job->priority(), "deployment-watcher");
    command.set_expected_index(job->job_modify_index());
  }
  command.set_unix_ns(core.loop.wall().unix_ns);
  STEPPE_CO_TRY(const state::Outcome done, co_await core.commands.propose(schema::LOG_JOB_REGISTER, command));
  note_version(core, {space, job_id, done.index, "reverted"});
  co_return Outcome<>();
}

schema::Evaluation deployment_eval(Core& core, const schema::Deployment& deployment, const state::JobView& job) {
  const int64_t priority = deployment.eval_priority() > 0 ? deployment.eval_priority() : job.priority();
  schema::Evaluation eval = new_eval(core, job.ns(), job.id(), state::text(job.type()), priority, "deployment-watcher");
  eval.set_deployment_id(deployment.id());
  eval.set_job_modify_index(job.job_modify_index());
  return eval;
}

io::Task<Outcome<FailedDeployment>> fail_deployment(Core& core, DeploymentId id, std::string_view why, bool rollback,
                                                    const endpoint::Identity* by) {
  if (rollback) STEPPE_CO_TRY_VOID(co_await revoke_stability_of(core, id));
  STEPPE_CO_TRY_VOID(co_await stop_for_fleet(core, id, why, rollback));
  schema::LogDeploymentStatus command;
  FailedDeployment failed;
  {
    const Snapshot snapshot = core.store.snapshot();
    const auto view = snapshot.deployment(id);
    if (!view) co_return endpoint::not_found("deployment");
    const schema::Deployment deployment = view->decode();
    const auto job = snapshot.job(view->ns(), view->job_id());
    std::string description(why);
    if (rollback && job) {
      Reversion reversion = reversion_of(core, snapshot, *job, why);
      description = reversion.description;
      if (reversion.job) {
        failed.reverted_to = reversion.version;
        *command.mutable_job() = *std::move(reversion.job);
      }
    }
    if (job) *command.mutable_eval() = deployment_eval(core, deployment, *job);
    command.mutable_update()->set_deployment_id(deployment.id());
    command.mutable_update()->set_status("failed");
    command.mutable_update()->set_status_description(description);
  }
  failed.eval_id = command.eval().id();
  command.set_unix_ns(core.loop.wall().unix_ns);
  command.mutable_update()->set_updated_at(command.unix_ns());
  STEPPE_CO_TRY(const state::Outcome done, co_await core.commands.propose(schema::LOG_DEPLOYMENT_STATUS, command));
  if (command.has_job()) note_version(core, {command.job().namespace_(), command.job().id(), done.index, "reverted", by});
  failed.index = done.index;
  co_return failed;
}

void DeploymentWatcher::follow(const Snapshot& snapshot, const DeploymentId& id) {
  const auto deployment = snapshot.deployment(id);
  if (deployment && deployment->active()) watched_[id].progress.look(deployment->decode(), core_.loop.now());
  else watched_.erase(id);
}

void DeploymentWatcher::note(const DeploymentId& id) {
  if (id.nil()) return;
  noted_.insert(id);
  core_.duties.wake(Duty::kDeployments);
}

void DeploymentWatcher::restore(const Snapshot& snapshot) {
  noted_.clear();
  // Of an earlier term only the time that has passed counts.
  std::map<DeploymentId, Watched> known = std::exchange(watched_, {});
  snapshot.each_deployment({}, state::Order::kForward, [&](const state::DeploymentView& deployment) {
    if (!deployment.active()) return true;
    noted_.insert(deployment.id());
    if (const auto seen = known.find(deployment.id()); seen != known.end()) watched_[deployment.id()].progress = std::move(seen->second.progress);
    follow(snapshot, deployment.id());
    return true;
  });
}

std::optional<MonoTime> DeploymentWatcher::next_deadline() const {
  std::optional<MonoTime> first;
  for (const auto& [id, watched] : watched_) {
    if (watched.deadline && (!first || *watched.deadline < *first)) first = watched.deadline;
  }
  return first;
}

io::Task<endpoint::Outcome<>> DeploymentWatcher::look_at_noted(DutyPass& pass) {
  const MonoTime now = core_.loop.now();
  for (const auto& [id, watched] : watched_) {
    if (watched.deadline && *watched.deadline <= now) noted_.insert(id);
  }

  while (!noted_.empty() && !pass.stop.stop_requested()) {
    const DeploymentId id = *noted_.begin();
    noted_.erase(noted_.begin());
    co_await look_at(id);
  }

  // A report that is on its way when a deadline passes still counts.
  constexpr Duration kGrace = std::chrono::milliseconds(250);
  if (const auto next = next_deadline()) pass.again_at(std::max(*next, core_.loop.now()) + kGrace);
  co_return endpoint::Outcome<>();
}

struct DeploymentWatcher::Picture {
  schema::Deployment deployment;
  schema::Job job;
  std::vector<schema::Allocation> allocs;
  schema::Evaluation eval;

  // Nullopt when the deployment is over, or its job is gone.
  static std::optional<Picture> take(Core& core, const DeploymentId& id) {
    const Snapshot snapshot = core.store.snapshot();
    const auto view = snapshot.deployment(id);
    if (!view || !view->active()) return std::nullopt;
    const auto job = snapshot.job(view->ns(), view->job_id());
    const auto version = snapshot.job_version(view->ns(), view->job_id(), view->job_version());
    if (!job || !version) return std::nullopt;
    Picture picture{.deployment = view->decode(), .job = version->decode()};
    picture.eval = deployment_eval(core, picture.deployment, *job);
    for (const state::AllocView& alloc : snapshot.allocs_by_deployment(id)) picture.allocs.push_back(alloc.decode(state::WithJob::kNo));
    return picture;
  }
};

io::Task<void> DeploymentWatcher::look_at(DeploymentId id) {
  const auto picture = Picture::take(core_, id);
  if (!picture) {
    watched_.erase(id);
    co_return;
  }
  Watched& watched = watched_[id];
  const DeploymentWaits waits = deployment_waits(core_.store.snapshot(), picture->deployment, picture->job);
  if (std::exchange(watched.excused, waits.excused) || waits.excused) {
    watched.progress = {};
    watched.progress.look(picture->deployment, core_.loop.now());
  }
  DeploymentLook look{.deployment = &picture->deployment,
                      .job = &picture->job,
                      .seen_index = watched.seen_index,
                      .progress = &watched.progress,
                      .now = core_.loop.now(),
                      .wall = core_.loop.wall(),
                      .devices_decide = waits.devices_decide};
  for (const schema::Allocation& alloc : picture->allocs) look.allocs.push_back(&alloc);
  watched.progress.look_at_downloads(picture->deployment, look.allocs, look.now);
  DeploymentVerdict verdict = judge_deployment(look);
  if (!waits.failure.empty()) verdict = {.act = Act::kFail, .description = waits.failure, .rollback = waits.rollback};
  Outcome<> done;
  switch (verdict.act) {
    case Act::kNone: break;
    case Act::kFail: {
      core_.log.info("deployment failed", {{"deployment", id}, {"job", picture->deployment.job_id()}, {"why", verdict.description}});
      const bool rollback = verdict.rollback || reverts_by_itself(core_.store.snapshot(), picture->deployment.namespace_(),
                                                                  picture->deployment.job_id());
      auto failed = co_await fail_deployment(core_, id, verdict.description, rollback);
      if (!failed.ok()) done = std::move(failed).error();
      break;
    }
    case Act::kPromote: {
      schema::LogDeploymentPromote command;
      command.set_deployment_id(picture->deployment.id());
      command.set_all(true);
      *command.mutable_eval() = picture->eval;
      command.set_unix_ns(core_.loop.wall().unix_ns);
      auto promoted = co_await core_.commands.propose(schema::LOG_DEPLOYMENT_PROMOTE, command);
      if (!promoted.ok()) done = std::move(promoted).error();
      break;
    }
    case Act::kEvaluate: {
      schema::LogAllocDesiredTransition command;
      for (const std::string& alloc : verdict.reschedule) (*command.mutable_transitions())[alloc].set_reschedule(true);
      *command.add_evals() = picture->eval;
      command.set_unix_ns(core_.loop.wall().unix_ns);
      auto stored = co_await core_.commands.propose(schema::LOG_ALLOC_DESIRED_TRANSITION, command);
      if (!stored.ok()) done = std::move(stored).error();
      break;
    }
  }
  if (!done.ok()) {
    core_.log.warn("deployment step failed, tried again", {{"deployment", id}, {"error", done.error()}});
    watched_[id].deadline = core_.loop.now() + std::chrono::seconds(1);
    co_return;
  }
  watched_[id].seen_index = verdict.seen_index;
  watched_[id].deadline = verdict.deadline;
}

}  // namespace steppe::server
