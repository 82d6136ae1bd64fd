#include <algorithm>
#include <format>

#include "agent/endpoint/denial.h"
#include "agent/jobspec/not_acted_on.h"
#include "agent/fleets/fleet.h"
#include "agent/fleets/rules.h"
#include "agent/model/advice/command_line.h"
#include "agent/model/alloc_status.h"
#include "agent/model/canonicalize.h"
#include "agent/model/connect.h"
#include "agent/model/group_checks/group_checks.h"
#include "agent/model/group_data.h"
#include "agent/model/backup/backup_policy.h"
#include "agent/model/devices/device_asks.h"
#include "agent/model/settings/admission.h"
#include "agent/model/standby/standby_policy.h"
#include "agent/model/group_index.h"
#include "agent/model/groups/one_off_job.h"
#include "agent/model/implied_constraints.h"
#include "agent/model/pinned_image.h"
#include "agent/model/update_kind.h"
#include "agent/model/updates/verdict_policy.h"
#include "agent/model/validate.h"
#include "agent/scheduler/home_rule.h"
#include "agent/schema/job.pb.h"
#include "agent/schema/log.pb.h"
#include "agent/schema/plan.pb.h"
#include "agent/schema/rpc.pb.h"
#include "agent/server/access/acl_endpoint.h"
#include "agent/server/content/job_check.h"
#include "agent/server/core/version_origin.h"
#include "agent/server/jobs/deployment_waits.h"
#include "agent/server/jobs/job_endpoint.h"
#include "agent/server/jobs/job_harms.h"
#include "agent/server/jobs/job_items.h"
#include "agent/server/jobs/model_lookups.h"
#include "agent/server/jobs/project_warnings.h"
#include "agent/server/jobs/schedule_admission.h"
#include "agent/server/jobs/tag_lookups.h"
#include "agent/server/jobs/unknown_keys.h"
#include "agent/server/core/namespace_rules.h"
#include "agent/server/core/off_loop.h"
#include "agent/server/jobs/one_off_jobs.h"
#include "agent/server/jobs/port_admission.h"
#include "agent/server/names/name_clashes.h"
#include "agent/server/rights/job_rights.h"
#include "agent/state/addresses/address_admission.h"
#include "agent/state/row_facts.h"

namespace steppe::server {

using endpoint::Outcome;
using endpoint::rpc_error;

namespace {

constexpr int64_t kAnyCount = int64_t{1} << 40;

bool known_pool(const state::Snapshot& snapshot, const std::string& pool) {
  return pool == "default" || pool == "all" || snapshot.node_pool(pool).has_value();
}

// Before validation, which costs the most. The margin is for what canonicalize_as_stored() takes out again; the log
// applies the exact limit.
Outcome<> check_job_size(const schema::Job& job) {
  const size_t bytes = job.ByteSizeLong();
  if (bytes <= kMaxCommand.count + kMaxCommand.count / 8) return {};
  return endpoint::too_large(std::format("with its defaults filled in the job needs {} bytes of log, at most {} are allowed: split it into several jobs", bytes, kMaxCommand.count));
}

// The priority of a job's evaluation: the caller's, or the job's.
Outcome<int64_t> eval_priority(const Core& core, int64_t wanted, int64_t of_job) {
  if (wanted == 0) return of_job;
  if (wanted < 1 || wanted > core.settings.max_priority) {
    return endpoint::bad_request(std::format("eval priority must be between 1 and {}, got {}", core.settings.max_priority, wanted));
  }
  return wanted;
}

// A batch allocation that a drain has killed is not run again until somebody runs or evaluates its job.
void release_drained(const state::Snapshot& snapshot, const schema::Job& job, schema::LogAllocDesiredTransition& command) {
  if (job.type() != "batch" && job.type() != "sysbatch") return;
  for (const state::AllocView& alloc : snapshot.allocs_by_job(job.namespace_(), job.id(), state::Incarnation::kCurrent)) {
    if (!alloc.migrate() || alloc.force_reschedule() || alloc.desired_status() == state::DesiredStatus::kRun) continue;
    if (alloc.decode(state::WithJob::kNo).desired_transition().migrate_disable_placement())
      (*command.mutable_transitions())[alloc.id().text()].set_force_reschedule(true);
  }
}

// Stores the evaluation of a job that was submitted unchanged.
io::Task<Outcome<state::Outcome>> evaluate_unchanged(Core& core, const schema::Job& job, const schema::Evaluation& eval) {
  schema::LogAllocDesiredTransition released;
  release_drained(core.store.snapshot(), job, released);
  if (!released.transitions().empty()) {
    *released.add_evals() = eval;
    released.set_unix_ns(core.loop.wall().unix_ns);
    co_return co_await core.commands.request(schema::LOG_ALLOC_DESIRED_TRANSITION, released);
  }
  schema::LogEvalUpsert upsert;
  *upsert.add_evals() = eval;
  upsert.set_unix_ns(core.loop.wall().unix_ns);
  co_return co_await core.commands.request(schema::LOG_EVAL_UPSERT, upsert);
}

// Keeps the registered resources of tasks that still exist.
void preserve_resources(const std::optional<state::JobView>& existing, schema::Job* job) {
  if (!existing) return;
  const schema::Job old = existing->decode();
  const model::GroupIndex groups(old);
  for (schema::TaskGroup& group : *job->mutable_task_groups()) {
    const schema::TaskGroup* before = groups.find(group.name());
    if (before == nullptr) continue;
    for (schema::Task& task : *group.mutable_tasks()) {
      const auto same = std::ranges::find(before->tasks(), task.name(), &schema::Task::name);
      if (same != before->tasks().end()) *task.mutable_resources() = same->resources();
    }
  }
}

}  // namespace

// Of evaluations that wait for their time nothing is left to do once the job is stopped, gone or looked at by hand.
io::Task<Outcome<>> cancel_waiting(Core& core, std::string ns, std::string job_id, std::string_view why) {
  schema::LogEvalUpsert command;
  const int64_t now = core.loop.wall().unix_ns;
  for (const state::EvalView& view : core.store.snapshot().evals_by_job(ns, job_id)) {
    if (view.status() != state::EvalStatus::kPending || view.wait_until() <= now) continue;
    schema::Evaluation& eval = *command.add_evals();
    eval = view.decode();
    eval.set_status("canceled");
    eval.set_status_description(std::string(why));
    eval.set_modify_time(now);
  }
  if (command.evals().empty()) co_return Outcome<>();
  command.set_unix_ns(now);
  STEPPE_CO_TRY_VOID(co_await core.commands.request(schema::LOG_EVAL_UPSERT, command));
  co_return Outcome<>();
}

bool has_own_work(const schema::Job& job) { return !model::is_periodic(job) && !model::is_parameterized(job); }

model::JobLimits job_limits(const Core& core, const state::Snapshot& snapshot, const std::string& node_pool) {
  model::JobLimits out{.max_priority = core.settings.max_priority};
  out.max_count = core.settings.max_job_count == 0 ? kAnyCount : std::min(core.settings.max_job_count, kAnyCount);
  out.memory_oversubscription = scheduler_config(snapshot).memory_oversubscription_enabled();
  const auto pool = snapshot.node_pool(node_pool);
  if (pool && pool->scheduler_configuration().has_memory_oversubscription_enabled()) {
    out.memory_oversubscription = pool->scheduler_configuration().memory_oversubscription_enabled();
  }
  return out;
}

std::vector<std::string> check_places(const state::Snapshot& snapshot, const schema::Job& job) {
  std::vector<std::string> errors = check_in_namespace(snapshot, job);
  if (const Result<> standby = model::check_standby_policies(job); !standby.ok()) errors.push_back(standby.error().message());
  if (const auto policy = model::parse_verdict_policy(job); !policy.ok()) errors.push_back(policy.error().message());
  if (const Result<> devices = model::check_device_asks(job); !devices.ok())
    errors.push_back(devices.error().message());
  if (const Result<> backup = model::check_backup_policies(job); !backup.ok())
    errors.push_back(backup.error().message());
  std::ranges::move(model::check_group_keys(job), std::back_inserter(errors));
  std::ranges::move(unknown_key_errors(snapshot, job), std::back_inserter(errors));
  std::ranges::move(addresses::errors_of(snapshot, job), std::back_inserter(errors));
  if (!known_pool(snapshot, job.node_pool())) errors.push_back(std::format("job \"{}\" is in nonexistent node pool \"{}\"", job.id(), job.node_pool()));
  return errors;
}

void warn_of_waiting(const schema::Job& job, model::Verdict* verdict) {
  for (const std::string& ignored : jobspec::not_yet_acted_on(job)) verdict->warnings.push_back("not acted on by this version: " + ignored);
  for (std::string& warning : model::data_warnings(job)) verdict->warnings.push_back(std::move(warning));
  for (std::string& warning : job_settings::warnings_of(job)) verdict->warnings.push_back(std::move(warning));
  if (job.stop()) verdict->warnings.emplace_back("the job has \"Stop\": true and does not run; leave it out to run it");
}

Outcome<Admission> admit_job(const Core& core, const state::Snapshot& snapshot, schema::Job* job, RegisteredJob registered) {
  const bool is_one_off = model::is_one_off_job(*job);
  if (is_one_off) STEPPE_TRY_VOID(adopt_one_off(snapshot, *job));
  take_pool_of_namespace(snapshot, job);
  model::canonicalize(job, {.priority = core.settings.default_priority});
  if (job->region().empty() || job->region() == "global") job->set_region(core.settings.region);
  job_settings::respell(*job);
  model::add_sidecars(job);
  model::add_implied_constraints(job);
  addresses::add_constraints(snapshot, *job);
  STEPPE_TRY_VOID(check_job_size(*job));
  const auto existing = registered == RegisteredJob::kUpdated ? snapshot.job(job->namespace_(), job->id()) : std::nullopt;
  model::JobLimits limits = job_limits(core, snapshot, job->node_pool());
  limits.exposes_registered = existing && !model::misplaced_exposes(*job).empty() && !model::misplaced_exposes(existing->decode()).empty();
  model::Verdict verdict = model::validate(*job, limits);
  judge_listed_ports(snapshot, *job, verdict);
  admit_schedules(*job, verdict);
  if (!verdict.ok()) return rpc_error(verdict.error_text());
  if (job->region() != core.settings.region) return rpc_error(std::format("No path to region {}", job->region()));
  if (const std::vector<std::string> errors = check_places(snapshot, *job); !errors.empty()) return rpc_error(model::join_errors(errors));
  // Only the servers make children, whose tasks have the parent's identity.
  if (!is_one_off) job->set_parent_id(existing ? std::string(existing->parent_id()) : "");
  if (!existing && !is_one_off && job->dispatched()) return rpc_error("job can't be submitted with 'Dispatched' set");
  if (existing) {
    Result<> may = model::validate_update(existing->decode(), *job);
    if (!may.ok()) return rpc_error(may.error().message());
  }
  warn_of_waiting(*job, &verdict);
  for (std::string& warning : scheduler::stranding_warnings(snapshot, *job)) verdict.warnings.push_back(std::move(warning));
  for (std::string& warning : project_warnings(snapshot, *job)) verdict.warnings.push_back(std::move(warning));
  const rights::Acls acls = core.settings.acl.enabled ? rights::Acls::kOn : rights::Acls::kOff;
  for (std::string& warning : rights::warnings_of(*job, rights::missing_rights(snapshot, *job, acls))) verdict.warnings.push_back(std::move(warning));
  model::canonicalize_as_stored(job);
  return Admission{std::move(verdict)};
}

void preserve_counts(const std::optional<state::JobView>& existing, schema::Job* job) {
  if (!existing) return;
  const schema::Job old = existing->decode();
  const model::GroupIndex groups(old);
  for (schema::TaskGroup& group : *job->mutable_task_groups()) {
    if (const schema::TaskGroup* before = groups.find(group.name())) group.set_count(before->count());
  }
}

io::Task<Outcome<>> JobEndpoint::register_job(const schema::JobRegisterRequest& request, const Call& call, schema::JobRegisterReply& reply) {
  if (!request.has_job()) co_return rpc_error("missing job for registration");
  STEPPE_CO_TRY_VOID(authorise_volumes(call, request.job()));
  STEPPE_CO_TRY_VOID(content::check_artifacts(core_.store.snapshot(), call.space(), request.job()));
  auto copy = [&request] { return request.job(); };
  schema::Job job = co_await run_by_size(core_, request.job().ByteSizeLong(), copy);
  job.set_namespace_(call.space());
  co_return co_await register_prepared(std::move(job), request, Pins::kLookedUp, call, reply);
}

struct Registration {
  model::Verdict verdict;
  ImagePinning pinning = {};
  std::vector<schema::MovedImage> moved_images = {};
  ModelPinning models = {};
  bool changed = true;
  uint64_t unchanged_index = 0;

  bool asks_nodes() { return !pinning.questions().empty() || !models.questions().empty(); }
};

namespace {

// Sets the job's pins, and judges it against the registered one. Any thread.
Outcome<> finish_registration(const state::Snapshot& snapshot, schema::Job& job, Registration& out) {
  STEPPE_TRY(ImagePinning::Report images, out.pinning.finish(job));
  std::ranges::move(images.warnings, std::back_inserter(out.verdict.warnings));
  out.moved_images = std::move(images.moved);
  STEPPE_TRY(ModelPinning::Report models, out.models.finish(job));
  std::ranges::move(models.moved, std::back_inserter(out.moved_images));
  std::ranges::move(content::warnings_of_missing(snapshot, job), std::back_inserter(out.verdict.warnings));

  const auto existing = snapshot.job(job.namespace_(), job.id());
  if (!existing) return {};

  const schema::Job old = existing->decode();
  if (model::is_one_off_job(old) && !old.stop())
    return endpoint::bad_request(std::format("the name {} is taken", old.task_groups(0).name()));
  out.changed = old.stop() != job.stop() || model::spec_changed(old, job);
  if (!out.changed && (job.nomad_token_id() == kTryAgain || is_stuck_at_download(snapshot, *existing))) {
    // Servers of every release apply a job as a new version only if its bytes differ. NomadTokenID is the one stored
    // field that nothing reads, and that spec_changed() and diffs leave out.
    job.set_nomad_token_id(std::format("retry of version {}", old.version()));
    out.changed = true;
  }
  if (out.changed && !job.stop() && fleets::is_gated(fleets::stored_releases(snapshot, *existing))) {
    const std::optional<uint64_t> held = fleets::version_for_all(fleets::stored_releases(snapshot, *existing));
    out.verdict.warnings.emplace_back(
        std::format("the job's devices are held{}, so this version waits for {}",
                    held ? std::format(" on version {}", *held) : "", CommandLine("job release").in(job.namespace_()).operand(job.id()).quoted()));
  }
  out.unchanged_index = existing->job_modify_index();
  return {};
}

// Completes `job`. It is finished too, unless nodes have to look tags or models up. Any thread.
Outcome<Registration> prepare_registration(const Core& core, const state::Snapshot& snapshot, const schema::JobRegisterRequest& request, Pins pins, schema::Job& job) {
  STEPPE_TRY_VOID(check_registration_allowed(snapshot));
  const auto existing = snapshot.job(job.namespace_(), job.id());
  const auto chosen = EvalId::parse(request.eval_id());
  if (const auto taken = chosen.ok() ? snapshot.eval(*chosen) : std::nullopt; taken && (taken->ns() != job.namespace_() || taken->job_id() != job.id())) {
    return endpoint::bad_request("EvalID is that of another job's evaluation: leave it out");
  }
  if (request.preserve_counts()) preserve_counts(existing, &job);
  if (request.preserve_resources()) preserve_resources(existing, &job);
  STEPPE_TRY(Admission admission, admit_job(core, snapshot, &job));
  Registration out{.verdict = std::move(admission.verdict)};
  if (request.enforce_index()) {
    // Others may register before this is applied: checked once more there.
    Result<> expected = model::check_modify_index(existing ? std::optional(existing->job_modify_index()) : std::nullopt, request.job_modify_index());
    if (!expected.ok()) return rpc_error(expected.error().message());
  }
  if (pins == Pins::kLookedUp) {
    STEPPE_TRY(out.pinning, ImagePinning::begin(snapshot, request, job));
    STEPPE_TRY(out.models, ModelPinning::begin(snapshot, request, job));
  }
  if (!out.asks_nodes()) STEPPE_TRY_VOID(finish_registration(snapshot, job, out));
  return out;
}

}  // namespace

io::Task<Outcome<Registration>> JobEndpoint::prepare_version(schema::Job& job, const schema::JobRegisterRequest& request, Pins pins, const Call& call) {
  const size_t bytes = job.ByteSizeLong() + state::job_bytes(core_.store.snapshot(), job.namespace_(), job.id());
  auto prepare = [this, &request, pins, &job, snapshot = core_.store.snapshot()] {
    Outcome<Registration> prepared = prepare_registration(core_, snapshot, request, pins, job);
    if (!prepared.ok()) job = schema::Job();  // freed on this thread
    return prepared;
  };
  STEPPE_CO_TRY(Registration registration, co_await run_by_size(core_, bytes, std::move(prepare)));
  // Only the loop may read the catalogue.
  for (std::string& warning : name_warnings(core_.store.snapshot(), core_.services, job))
    registration.verdict.warnings.push_back(std::move(warning));

  const bool asks_nodes = registration.asks_nodes();
  if (asks_nodes) {
    co_await ask_about_tags(core_, nodes_, registration.pinning.questions(), call.deadline().stop);
    co_await ask_about_models(core_, nodes_, call, registration.models.questions());
    if (call.deadline().stop.stop_requested()) co_return Error(Code::kCancelled, "the job was not registered: the request has ended");
    auto finish = [&, snapshot = core_.store.snapshot()] { return finish_registration(snapshot, job, registration); };
    STEPPE_CO_TRY_VOID(co_await run_by_size(core_, bytes, std::move(finish)));
  }
  if (asks_nodes || bytes > kMostOnLoop) {  // its namespace or its pool may have gone meanwhile
    const std::vector<std::string> errors = check_places(core_.store.snapshot(), job);
    if (!errors.empty()) co_return rpc_error(model::join_errors(errors));
  }
  co_return registration;
}

io::Task<Outcome<>> JobEndpoint::register_prepared(schema::Job job, const schema::JobRegisterRequest& request, Pins pins, const Call& call, schema::JobRegisterReply& reply) {
  const size_t bytes = job.ByteSizeLong() + state::job_bytes(core_.store.snapshot(), job.namespace_(), job.id());
  STEPPE_CO_TRY(const Registration registration, co_await prepare_version(job, request, pins, call));
  const bool changed = registration.changed;
  const uint64_t unchanged_index = registration.unchanged_index;
  reply.set_warnings(registration.verdict.warning_text());
  reply.set_unchanged(!changed);
  reply.mutable_moved_images()->Add(registration.moved_images.begin(), registration.moved_images.end());
  schema::LogJobRegister command;
  if (request.enforce_index()) command.set_expected_index(request.job_modify_index());
  else if (model::is_one_off_job(job)) command.set_expected_index(unchanged_index);  // Two may ask for one name at once.
  const int64_t now = core_.loop.wall().unix_ns;
  if (has_own_work(job)) {
    STEPPE_CO_TRY(const int64_t priority, eval_priority(core_, request.eval_priority(), job.priority()));
    *command.mutable_eval() = new_eval(core_, job.namespace_(), job.id(), job.type(), priority, "job-register");
    if (!request.eval_id().empty()) command.mutable_eval()->set_id(request.eval_id());
    command.mutable_eval()->set_job_modify_index(unchanged_index);
    reply.set_eval_id(command.eval().id());
  }
  state::Outcome done;
  if (changed) {
    std::optional<io::Permits::Held> turn;  // Two jobs that ask for one name at once are judged one after the other.
    if (may_do_harm(core_.store.snapshot(), job)) {
      STEPPE_CO_TRY(io::Permits::Held held, co_await core_.harm_checks.take(call.deadline()));
      turn.emplace(std::move(held));
      auto judge = [&, snapshot = core_.store.snapshot()] { return harms_of_job(snapshot, job, request.submission()); };
      const schema::Harms harms = co_await run_by_size(core_, bytes, std::move(judge));
      STEPPE_CO_TRY_VOID(endpoint::require_consent(request.write(), harms));
    }
    job.set_submit_time(now);
    *command.mutable_job() = std::move(job);
    if (request.has_submission()) {
      *command.mutable_submission() = request.submission();
      if (request.submission().source().size() + request.submission().variables().size() > core_.settings.max_job_source.count) {
        command.clear_submission();
        reply.set_warnings(reply.warnings() + "1 warning(s):\n\n* the job's source is larger than server.job_max_source_size and was not kept");
      }
    }
    command.set_deployment_id(request.deployment_id());
    command.set_unix_ns(now);
    STEPPE_CO_TRY(done, co_await core_.commands.request(schema::LOG_JOB_REGISTER, command));
    const std::string_view action = pins == Pins::kAsGiven ? "reverted" : "submitted";
    note_version(core_, {call.space(), command.job().id(), done.index, action, &call.identity()});
    reply.set_job_modify_index(done.job_modify_index);
    co_await free_by_size(core_, bytes, std::move(command));
  } else {
    reply.set_job_modify_index(unchanged_index);
    done.index = core_.commands.applied_index();
    if (command.has_eval()) {
      STEPPE_CO_TRY(done, co_await evaluate_unchanged(core_, job, command.eval()));
    }
  }
  if (!reply.eval_id().empty()) reply.set_eval_create_index(done.index);
  reply.mutable_meta()->set_index(done.index);
  co_return Outcome<>();
}

io::Task<Outcome<>> JobEndpoint::deregister(const schema::JobDeregisterRequest& request, const Call& call, schema::JobDeregisterReply& reply) {
  if (request.job_id().empty()) co_return rpc_error("missing job ID for deregistering");
  const auto holds = [&call](endpoint::Capability capability) { return call.identity().allows(capability, call.space()); };
  if (request.purge() && !holds(endpoint::Capability::kSubmitJob) && !holds(endpoint::Capability::kPurgeJob)) co_return endpoint::denied(call.identity(), endpoint::lack_of({endpoint::Capability::kSubmitJob, endpoint::Capability::kPurgeJob}, call.space()));
  schema::LogJobDeregister command;
  std::vector<std::string> one_offs;
  {
    const state::Snapshot snapshot = core_.store.snapshot();
    const auto existing = snapshot.job(call.space(), request.job_id());
    if (!existing) {  // done already: answered as done, without an evaluation
      reply.set_job_modify_index(snapshot.index());
      reply.mutable_meta()->set_index(snapshot.index());
      co_return Outcome<>();
    }
    STEPPE_CO_TRY_VOID(endpoint::require_consent(request.write(), harms_of_stop(snapshot, call.space(), request.job_id())));
    const schema::Job job = existing->decode();
    STEPPE_CO_TRY(const int64_t priority, eval_priority(core_, request.eval_priority(), job.priority()));
    if (has_own_work(job)) {
      // Of type service whatever the job was: a purged job's type is known no more when the evaluation runs.
      *command.mutable_eval() = new_eval(core_, job.namespace_(), job.id(), "service", priority, "job-deregister");
      reply.set_eval_id(command.eval().id());
    }
    for (const state::JobView& child : one_offs_of(snapshot, call.space(), request.job_id())) {
      if (request.purge() || !child.stop()) one_offs.emplace_back(child.id());
    }
  }

  // A project's one-off containers end with it.
  for (const std::string& id : one_offs) {
    schema::JobDeregisterRequest of_child = request;
    of_child.set_job_id(id);
    schema::JobDeregisterReply unused;
    STEPPE_CO_TRY_VOID(co_await deregister(of_child, call, unused));
  }
  if (request.purge()) STEPPE_CO_TRY_VOID(co_await clear_one_off(core_, call.space(), request.job_id()));

  command.set_namespace_(call.space());
  command.set_job_id(request.job_id());
  command.set_purge(request.purge());
  command.set_no_shutdown_delay(request.no_shutdown_delay());
  command.set_unix_ns(core_.loop.wall().unix_ns);
  command.set_submit_time(command.unix_ns());
  STEPPE_CO_TRY(const state::Outcome done, co_await core_.commands.request(schema::LOG_JOB_DEREGISTER, command));
  note_version(core_, {call.space(), request.job_id(), done.index, "stopped", &call.identity()});
  STEPPE_CO_TRY_VOID(co_await cancel_waiting(core_, call.space(), request.job_id(), "the job was stopped"));
  STEPPE_CO_TRY_VOID(co_await clear_one_off(core_, call.space(), request.job_id()));
  reply.set_job_modify_index(done.job_modify_index != 0 ? done.job_modify_index : done.index);
  if (!reply.eval_id().empty()) reply.set_eval_create_index(done.index);
  reply.mutable_meta()->set_index(done.index);
  co_return Outcome<>();
}

io::Task<Outcome<>> JobEndpoint::evaluate(const schema::JobEvaluateRequest& request, const Call& call, schema::JobRegisterReply& reply) {
  if (request.job_id().empty()) co_return rpc_error("missing job ID for evaluation");
  schema::LogAllocDesiredTransition command;
  {
    const state::Snapshot snapshot = core_.store.snapshot();
    const auto existing = snapshot.job(call.space(), request.job_id());
    if (!existing) co_return rpc_error("job not found");
    const schema::Job job = existing->decode();
    if (model::is_periodic(job)) co_return rpc_error("can't evaluate periodic job");
    if (model::is_parameterized(job)) co_return rpc_error("can't evaluate parameterized job");
    schema::Evaluation* eval = command.add_evals();
    *eval = new_eval(core_, job.namespace_(), job.id(), job.type(), job.priority(), "job-register");
    eval->set_job_modify_index(job.modify_index());
    reply.set_job_modify_index(job.modify_index());
    reply.set_eval_id(eval->id());
    release_drained(snapshot, job, command);
    if (request.eval_options().force_reschedule()) {
      for (const state::AllocView& alloc : snapshot.allocs_by_job(job.namespace_(), job.id(), state::Incarnation::kCurrent)) {
        if (alloc.client_status() == state::ClientStatus::kFailed && !alloc.force_reschedule()) {
          (*command.mutable_transitions())[alloc.id().text()].set_force_reschedule(true);
        }
      }
    }
  }
  command.set_unix_ns(core_.loop.wall().unix_ns);
  STEPPE_CO_TRY(const state::Outcome done, co_await core_.commands.request(schema::LOG_ALLOC_DESIRED_TRANSITION, command));
  if (request.eval_options().force_reschedule()) {
    STEPPE_CO_TRY_VOID(co_await cancel_waiting(core_, call.space(), request.job_id(), "rescheduled by hand"));
  }
  reply.set_eval_create_index(done.index);
  reply.mutable_meta()->set_index(done.index);
  co_return Outcome<>();
}

io::Task<Outcome<>> JobEndpoint::revert(const schema::JobRevertRequest& request, const Call& call, schema::JobRegisterReply& reply) {
  if (request.job_id().empty()) co_return rpc_error("missing job ID for revert");
  schema::JobRegisterRequest registration;
  schema::Job job;
  {
    const state::Snapshot snapshot = core_.store.snapshot();
    const auto current = snapshot.job(call.space(), request.job_id());
    if (!current) co_return rpc_error(std::format("job \"{}\" not found", request.job_id()));
    if (request.job_version() == current->version()) co_return rpc_error(std::format("can't revert to current version {}", request.job_version()));
    if (request.has_enforce_prior_version() && request.enforce_prior_version() != current->version()) {
      co_return rpc_error(std::format("Current job has version {}; enforcing version {}", current->version(), request.enforce_prior_version()));
    }
    std::optional<schema::Job> old = kept_version(snapshot, *current, request.job_version());
    if (!old) {
      co_return rpc_error(std::format("job \"{}\" in namespace \"{}\" at version {} not found", request.job_id(), call.space(), request.job_version()));
    }
    job = *std::move(old);
    model::pin_former_images(current->decode(), job);
    job.clear_version_tag();
    job.set_stable(false);
    job.set_stop(false);
    *registration.mutable_write() = request.write();
    registration.set_enforce_index(true);
    registration.set_job_modify_index(current->job_modify_index());
    if (auto source = job_source(snapshot, call.space(), request.job_id(), request.job_version())) *registration.mutable_submission() = *std::move(source);
  }
  STEPPE_CO_TRY_VOID(authorise_volumes(call, job));
  co_return co_await register_prepared(std::move(job), registration, Pins::kAsGiven, call, reply);
}

io::Task<Outcome<>> JobEndpoint::stable(const schema::JobStabilityRequest& request, const Call& call, schema::JobStabilityReply& reply) {
  if (request.job_id().empty()) co_return rpc_error("missing job ID for marking job as stable");
  if (!core_.store.snapshot().job_version(call.space(), request.job_id(), request.job_version())) {
    co_return rpc_error(std::format("job \"{}\" in namespace \"{}\" at version {} not found", request.job_id(), call.space(), request.job_version()));
  }
  schema::LogJobStability command;
  command.set_namespace_(call.space());
  command.set_job_id(request.job_id());
  command.set_job_version(request.job_version());
  command.set_stable(request.stable());
  STEPPE_CO_TRY(const state::Outcome done, co_await core_.commands.request(schema::LOG_JOB_STABILITY, command));
  reply.mutable_meta()->set_index(done.index);
  co_return Outcome<>();
}

}  // namespace steppe::server
