#include <algorithm>
#include <format>

#include "agent/model/canonicalize.h"
#include "agent/model/connect.h"
#include "agent/model/cron.h"
#include "agent/model/diff.h"
#include "agent/model/update_kind.h"
#include "agent/model/validate.h"
#include "agent/schema/job.pb.h"
#include "agent/schema/plan.pb.h"
#include "agent/schema/rpc.pb.h"
#include "agent/scheduler/scheduler.h"
#include "agent/server/access/acl_endpoint.h"
#include "agent/server/jobs/deployment_waits.h"
#include "agent/server/jobs/job_endpoint.h"
#include "agent/server/jobs/job_harms.h"
#include "agent/server/jobs/model_lookups.h"
#include "agent/server/jobs/schedule_admission.h"
#include "agent/server/jobs/tag_lookups.h"
#include "agent/server/core/namespace_rules.h"
#include "agent/server/core/off_loop.h"
#include "agent/server/jobs/port_admission.h"
#include "agent/server/names/name_clashes.h"
#include "agent/server/tenancy/quota_rules.h"
#include "agent/state/row_facts.h"

namespace steppe::server {

using endpoint::Outcome;
using endpoint::rpc_error;

namespace {

struct DryRun {
  schema::Evaluation eval;
  schema::Job job;
  state::Snapshot snapshot;
  scheduler::Options options;
  model::Verdict verdict = {};
  ImagePinning pinning = {};
  ModelPinning models = {};
};

// `run` outlives the await.
io::Task<scheduler::Outcome> run_dry(io::Loop& loop, const DryRun& run) {
  auto work = [&run] {
    scheduler::Scheduler scheduler;
    return scheduler.schedule_job(run.eval, run.job, run.snapshot, run.options);
  };
  co_return co_await io::run_blocking(loop, std::move(work));
}

// Fills run.job as it would be admitted. Any thread.
Outcome<> prepare_plan(const Core& core, const schema::JobPlanRequest& request, const std::string& space, DryRun& run) {
  schema::Job& job = run.job;
  job = request.job();
  job.set_namespace_(space);
  const auto existing = run.snapshot.job(job.namespace_(), job.id());
  if (request.preserve_counts()) preserve_counts(existing, &job);
  STEPPE_TRY(Admission admission, admit_job(core, run.snapshot, &job));
  run.verdict = std::move(admission.verdict);
  STEPPE_TRY(run.pinning, ImagePinning::begin(run.snapshot, schema::JobRegisterRequest::default_instance(), job));
  STEPPE_TRY(run.models, ModelPinning::begin(run.snapshot, schema::JobRegisterRequest::default_instance(), job));
  return {};
}

// Completes run.job as it would be registered, and fills `old` with the registered job. Any thread.
Outcome<> finish_plan(DryRun& run, schema::Job& old, schema::JobPlanReply& reply) {
  schema::Job& job = run.job;
  STEPPE_TRY(ImagePinning::Report images, run.pinning.finish(job));
  std::ranges::move(images.warnings, std::back_inserter(run.verdict.warnings));
  STEPPE_TRY(ModelPinning::Report models, run.models.finish(job));
  std::ranges::move(models.warnings, std::back_inserter(run.verdict.warnings));
  reply.set_warnings(run.verdict.warning_text());

  const auto existing = run.snapshot.job(job.namespace_(), job.id());
  if (existing) {
    old = existing->decode();
    model::canonicalize_as_stored(&old);
    reply.set_job_modify_index(existing->job_modify_index());
    job.set_create_index(old.create_index());
  }
  const uint64_t index = run.snapshot.index();
  // To register what is there already makes no new version, and the allocations need no update.
  const bool unchanged = existing && old.stop() == job.stop() && !model::spec_changed(old, job) &&
                         !is_stuck_at_download(run.snapshot, *existing);
  job.set_job_modify_index(unchanged ? old.job_modify_index() : index + 1);
  job.set_modify_index(unchanged ? old.modify_index() : index + 1);
  job.set_version(unchanged ? old.version() : existing ? old.version() + 1 : 0);
  return {};
}

// Any thread.
Outcome<> validate_job(const Core& core, const state::Snapshot& snapshot, schema::Job job, const std::string& space, schema::JobValidateReply& reply) {
  job.set_namespace_(space);
  take_pool_of_namespace(snapshot, &job);
  model::canonicalize(&job, {.priority = core.settings.default_priority});
  model::add_sidecars(&job);
  model::Verdict verdict = model::validate(job, job_limits(core, snapshot, job.node_pool()));
  judge_listed_ports(snapshot, job, verdict);
  admit_schedules(job, verdict);
  for (std::string& error : check_places(snapshot, job)) verdict.errors.push_back(std::move(error));
  for (const std::string& error : verdict.errors) reply.add_validation_errors(error);
  warn_of_waiting(job, &verdict);
  reply.set_error(verdict.error_text());
  reply.set_warnings(verdict.warning_text());
  reply.set_driver_config_validated(true);
  return {};
}

}  // namespace

io::Task<Outcome<>> JobEndpoint::plan(const schema::JobPlanRequest& request, const Call& call, schema::JobPlanReply& reply) {
  if (!request.has_job()) co_return rpc_error("Job required for plan");
  DryRun run{.snapshot = core_.store.snapshot()};
  schema::Job& job = run.job;
  schema::Job old;
  const auto existing = run.snapshot.job(call.space(), request.job().id());
  const uint64_t index = run.snapshot.index();
  const size_t bytes = request.job().ByteSizeLong() + state::job_bytes(run.snapshot, call.space(), request.job().id());
  auto prepare = [&] { return prepare_plan(core_, request, call.space(), run); };
  STEPPE_CO_TRY_VOID(co_await run_by_size(core_, bytes, prepare));
  std::ranges::move(name_warnings(run.snapshot, core_.services, job), std::back_inserter(run.verdict.warnings));
  if (const Outcome<> mounts = authorise_volumes(call, request.job()); !mounts.ok())
    run.verdict.warnings.push_back("this token cannot run the job. " + mounts.error().message());
  if (!run.pinning.questions().empty()) co_await ask_about_tags(core_, nodes_, run.pinning.questions(), call.deadline().stop);
  co_await ask_about_models(core_, nodes_, call, run.models.questions());
  auto finish = [&] { return finish_plan(run, old, reply); };
  STEPPE_CO_TRY_VOID(co_await run_by_size(core_, bytes, finish));
  auto judge = [&] { return harms_of_job(run.snapshot, job, request.submission()); };
  const schema::Harms harms = co_await run_by_size(core_, bytes, judge);
  reply.mutable_harms()->Add(harms.begin(), harms.end());
  if (has_own_work(job)) {
    run.eval = new_eval(core_, job.namespace_(), job.id(), job.type(), job.priority(), "job-register");
    run.eval.set_annotate_plan(true);
    run.eval.set_job_modify_index(index + 1);
    run.options = {.now = core_.loop.wall(), .config = scheduler_config(run.snapshot), .annotate = true};
    run.options.quota = quota_for(run.snapshot, job.namespace_(), core_.settings.region);
    scheduler::Outcome outcome = co_await run_dry(core_.loop, run);
    *reply.mutable_annotations() = std::move(*outcome.plan.mutable_annotations());
    reply.mutable_failed_tg_allocs()->swap(*outcome.eval.mutable_failed_tg_allocs());
    for (schema::Evaluation& eval : outcome.followups) *reply.add_created_evals() = std::move(eval);
    if (outcome.blocked) *reply.add_created_evals() = *std::move(outcome.blocked);
    for (schema::Evaluation& eval : *reply.mutable_created_evals()) {
      eval.clear_snapshot_index();
      if (!existing) eval.clear_job_modify_index();
    }
    co_await free_by_size(core_, bytes, std::move(outcome));
  }
  auto diff = [&]() -> Outcome<> {
    STEPPE_TRY_VOID(model::diff_jobs(existing ? &old : nullptr, &job, model::DiffContext::kContextual, reply.mutable_diff()));
    model::annotate_diff(reply.has_annotations() ? &reply.annotations() : nullptr, reply.mutable_diff());
    return {};
  };
  if (request.diff()) STEPPE_CO_TRY_VOID(co_await run_by_size(core_, bytes, diff));
  if (job.has_periodic() && job.periodic().enabled()) {
    STEPPE_CO_TRY(const auto next, model::next_launch(job.periodic(), core_.loop.wall()));
    if (next) reply.set_next_periodic_launch(next->unix_ns);
  }
  reply.mutable_meta()->set_index(index);
  co_await free_by_size(core_, bytes, std::pair(std::move(job), std::move(old)));
  co_return Outcome<>();
}

io::Task<Outcome<>> JobEndpoint::validate(const schema::JobValidateRequest& request, const Call& call, schema::JobValidateReply& reply) {
  if (!request.has_job()) co_return rpc_error("Job required for validation");
  auto judge = [&, snapshot = core_.store.snapshot()] { return validate_job(core_, snapshot, request.job(), call.space(), reply); };
  STEPPE_CO_TRY_VOID(co_await run_by_size(core_, request.job().ByteSizeLong(), std::move(judge)));
  reply.mutable_meta()->set_index(core_.commands.applied_index());
  co_return Outcome<>();
}

}  // namespace steppe::server
