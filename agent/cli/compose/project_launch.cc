#include "agent/cli/compose/project_launch.h"

#include <algorithm>
#include <format>

#include "agent/cli/compose/blocking_reads.h"
#include "agent/cli/compose/deployed_project.h"
#include "agent/cli/compose/external_volumes.h"
#include "agent/cli/compose/namesakes.h"
#include "agent/cli/compose/one_off_jobs.h"
#include "agent/cli/compose/project_history.h"
#include "agent/cli/compose/project_variables.h"
#include "agent/cli/compose/trial_plan.h"
#include "agent/cli/compose/written_uploads.h"
#include "agent/cli/job/commands.h"
#include "agent/compose/changes/plan.h"
#include "agent/compose/changes/sent_files.h"
#include "agent/compose/recorded_options.h"
#include "agent/jobspec/parse.h"
#include "agent/model/groups/one_off_job.h"
#include "agent/model/groups/project_job.h"
#include "agent/model/groups/project_tree.h"
#include "agent/model/groups/service_state.h"
#include "agent/model/groups/together.h"
#include "agent/model/settings/job_settings.h"
#include "agent/model/update_kind.h"
#include "init/base/text.h"

namespace steppe::cli {
namespace {

constexpr std::string_view kCarriedOver =
    "Release 0.2.0 has deployed the project. Giving it Docker's behaviour, once, replaces all its services";

bool is_reshaped(const schema::Job& before, const schema::Job& after) {
  return compose::changes_type(before, after) ||
         (!before.id().empty() && model::instance_count(before) != model::instance_count(after));
}

bool is_at_work(const schema::AllocListStub& one_off) {
  return one_off.client_status() != "lost" && state_of_task(one_off, one_off.task_group()).state() != "dead";
}

}  // namespace

ProjectLaunch::ProjectLaunch(Context& context, const Flags& flags, compose::Project project, LaunchScope scope,
                             ProjectFiles files)
    : context_(context),
      flags_(flags),
      project_(std::move(project)),
      scope_(std::move(scope)),
      storage_(context, flags, project_),
      files_(std::move(files)) {}

bool ProjectLaunch::has_run(const std::string& group) const {
  const schema::TaskGroup* old = model::find_group(before_, group);
  return was_running() && old != nullptr && !model::is_stopped(*old) && !model::is_one_off(*old);
}

bool ProjectLaunch::carries_over() const {
  return was_running() && !scope_.keeps_running && !model::is_docker_project(before_);
}

io::Task<Result<>> ProjectLaunch::read_cluster() {
  STEPPE_CO_TRY(options_, translate_options(flags_));
  const Context::ReadAhead ahead = co_await read_project_ahead(context_, project_.name);
  STEPPE_CO_TRY(const std::optional<schema::Job> present, co_await find_project_job(context_, project_.name));
  if (present) before_ = *present;

  if (present && (!is_one_off() || flags_.on("remove-orphans"))) {
    STEPPE_CO_TRY(const schema::AllocListReply all, co_await project_allocations(context_, project_.name));
    for (const schema::AllocListStub& alloc : all.allocations()) {
      if (alloc.job_id() != project_.name) *one_offs_.add_allocations() = alloc;
      else if (was_running()) *allocs_.add_allocations() = alloc;
    }
  }

  if (was_running()) {
    STEPPE_CO_TRY_VOID(keep_deployed_services());

    // Only a new version is deployed again. Later runs keep its description, or they would make one more version.
    if (!scope_.keeps_running) {
      STEPPE_CO_TRY(is_retry_, co_await has_version_failed(context_, before_));
    }
    options_.description = is_retry_ ? std::format("Deployed again after version {} failed", before_.version())
                                     : before_.ui().description();
  }

  if (!flags_.on("no-build")) options_.image_digests = built_digests(before_);
  co_return co_await storage_.plan(present, options_);
}

// A service that runs stays in the project when its profile is not named again.
Result<> ProjectLaunch::keep_deployed_services() {
  compose::LoadOptions load = project_.loaded_with;
  load.deployed_tasks = compose::running_tasks_of(before_);
  const auto is_deployed = [&](const std::string& task) { return load.deployed_tasks.contains(task); };
  if (std::ranges::none_of(project_.inactive_tasks, is_deployed)) return {};

  // The command may have changed services, as for -scale, or added one of its own.
  STEPPE_TRY(compose::Project wider, compose::load_project(load, files_));
  compose::Node& services = *wider.root.find("services");
  for (const compose::Node& service : project_.root.find("services")->items) services.set(service.key, service);

  *project_.root.find("services") = std::move(services);
  project_.looked_up = std::move(wider.looked_up);
  return {};
}

Result<> ProjectLaunch::choose_groups(const schema::Job& whole) {
  STEPPE_TRY(const compose::Names tasks, tasks_named(whole, scope_.services));
  const compose::Names named = groups_with_tasks(whole, tasks);
  dependencies_ = compose::with_dependencies(whole, named);
  chosen_ = scope_.part == LaunchScope::Part::kAlone ? named : dependencies_;
  std::erase_if(dependencies_, [&](const std::string& name) { return named.contains(name); });

  std::erase_if(chosen_, [&](const std::string& name) {
    return (has_run(name) && scope_.keeps_running) ||
           (scope_.part == LaunchScope::Part::kOnlyDependencies && named.contains(name));
  });
  return {};
}

Result<schema::Job> ProjectLaunch::combine(schema::Job whole) const {
  if (scope_.keeps_running && was_running() && !is_reshaped(before_, whole)) compose::keep_job_settings(before_, whole);
  if (is_reshaped(before_, whole) && is_partial())
    return Error(Code::kInvalid, "the number of instances is that of all services: change it with `compose up` alone");

  if (is_one_off()) {
    compose::remove_groups(whole, [&](const schema::TaskGroup& group) { return !chosen_.contains(group.name()); });
    for (schema::TaskGroup& group : *whole.mutable_task_groups()) scope_.finish_one_off(group);
    return whole;
  }

  // The job's new settings replace all tasks, and would give those that are left out a mix of two behaviours.
  const auto is_left_out = [&](const schema::TaskGroup& group) {
    return !model::is_one_off(group) && !chosen_.contains(group.name());
  };
  if (carries_over() && is_partial() && std::ranges::any_of(before_.task_groups(), is_left_out))
    return Error(Code::kInvalid, std::format("{}: run `compose up` once without naming a service", kCarriedOver));

  schema::Job kept = before_;
  compose::remove_groups(kept, [&](const schema::TaskGroup& group) {
    if (model::is_one_off(group) && (is_reshaped(before_, whole) || flags_.on("remove-orphans"))) return true;
    return !is_partial() && !compose::is_needed_record(group, whole);
  });

  if (!scope_.keeps_running) use_built_digests(new_digests_, kept);
  return compose::update_groups(std::move(kept), std::move(whole), chosen_);
}

Result<> ProjectLaunch::translate() {
  STEPPE_TRY(translation_, compose::translate(project_, options_, files_));
  STEPPE_TRY(schema::Job whole, jobspec::parse(project_.name + ".nomad.hcl", translation_.job_text, {}));
  compose::add_type_and_counts(whole);
  STEPPE_TRY_VOID(choose_groups(whole));
  STEPPE_TRY(*request_.mutable_job(), combine(std::move(whole)));
  STEPPE_TRY(artifacts_, read_local_artifacts(context_.environment(), flags_, project_.directory + "/compose",
                                              *request_.mutable_job()));

  const std::string part =
      std::format("# This version took only these groups from it: {}\n", join({chosen_.begin(), chosen_.end()}, ", "));
  request_.mutable_submission()->set_source(origin_of(project_).comment() + (is_partial() ? part : "") +
                                            translation_.job_text);
  request_.mutable_submission()->set_format("hcl2");
  return {};
}

std::vector<compose::Build> ProjectLaunch::due_builds() const {
  std::vector<compose::Build> builds = translation_.builds;
  std::erase_if(builds, [&](const compose::Build& build) {
    const bool may_stay = (scope_.keeps_running && !flags_.on("build")) || scope_.kept_builds.contains(build.name);
    const bool is_kept = may_stay && options_.image_digests.contains(build.name);
    return flags_.on("no-build") || is_kept || (is_partial() && !runs_build(job(), chosen_, build));
  });
  return builds;
}

schema::AllocListReply ProjectLaunch::doomed_one_offs() const {
  const bool takes_all = flags_.on("remove-orphans") || is_reshaped(before_, job());
  schema::AllocListReply out;
  for (const schema::AllocListStub& alloc : one_offs_.allocations()) {
    if (takes_all || (!is_partial() && !is_at_work(alloc))) *out.add_allocations() = alloc;
  }
  return out;
}

// Gives the platform of the project's nodes, if a due build is for them.
io::Task<Result<std::string>> ProjectLaunch::platform_of_pool() const {
  const std::vector<compose::Build> builds = due_builds();
  const auto build = std::ranges::find_if(builds, &compose::Build::is_for_pool);
  if (build == builds.end()) co_return "";

  std::vector<std::string> platforms;
  for (const char* arch : {"amd64", "arm64"}) {
    STEPPE_CO_TRY(const bool is_there, co_await has_node_with(context_, job(), "cpu.arch", arch));
    if (is_there) platforms.push_back(std::format("linux/{}", arch));
  }
  if (platforms.size() == 1) co_return platforms[0];
  co_return Error(
      Code::kInvalid,
      std::format("the pool has {}, so give the service {} the line `platform: linux/arm64`, or linux/amd64",
                  platforms.empty() ? "no node online" : "nodes of two architectures", printable(build->service)));
}

io::Task<Result<>> ProjectLaunch::check() {
  STEPPE_CO_TRY(platform_, co_await platform_of_pool());

  // With -every-node, each node has a volume of its own.
  if (job().type() != "system")
    STEPPE_CO_TRY_VOID(
        co_await require_external_volumes(context_, new_external_volumes(translation_.external_volumes, before_)));

  // The servers plan no change of a job's type.
  const bool has_new_type = compose::changes_type(before_, job());
  schema::Job trial = job();
  if (has_new_type || is_one_off()) trial.set_id(trial.id() + "-trial");
  if (!is_one_off() || !translation_.needs.empty()) {
    STEPPE_CO_TRY(harms_,
                  co_await check_needs(context_, std::move(trial), origin_of(project_).comment(), translation_.needs));
  }

  if (has_new_type) {
    STEPPE_CO_TRY(harms_, co_await harms_of_new_type());
  } else if (is_partial() && was_running() && harms_.empty()) {
    // The planned job has the other services as they run, so the servers see no difference in those.
    STEPPE_CO_TRY(harms_, co_await namesake_harms(context_, project_, before_, compose::ProjectChange::kReplace));
  }
  co_return Result<>();
}

// The servers see only a purge, which is Nomad's, and then a new job.
io::Task<Result<schema::Harms>> ProjectLaunch::harms_of_new_type() {
  if (!compose::changes_type(before_, job())) co_return schema::Harms();

  const auto change = was_running() ? compose::ProjectChange::kReplace : compose::ProjectChange::kReplaceStopped;
  STEPPE_CO_TRY(schema::Harms harms, co_await namesake_harms(context_, project_, before_, change));
  const char* effect = before_.type() == "system"
                           ? "would no longer run on every node, and each node's volumes would stay behind"
                           : "would stop, and then start on every node, with separate volumes on each";
  harms.push_back(schema::make_harm(
      schema::HarmKind::kDeleteData, std::format("{}/{}", before_.namespace_(), before_.id()),
      std::format("The project {} {}. The job's earlier versions would be deleted.", before_.id(), effect)));
  co_return harms;
}

std::vector<std::string> ProjectLaunch::notes() const {
  std::vector<std::string> all = storage_.notes();
  if (is_one_off()) return all;

  std::ranges::copy(compose::notes_of_update(before_, job()), std::back_inserter(all));
  if (carries_over())
    all.push_back(std::format("{}. They keep their volumes, and what they have written to binds", kCarriedOver));
  return all;
}

std::vector<std::string> ProjectLaunch::losses() const {
  schema::AllocListReply working;
  const schema::AllocListReply doomed = doomed_one_offs();
  for (const schema::AllocListStub& alloc : doomed.allocations()) {
    if (is_at_work(alloc)) *working.add_allocations() = alloc;
  }

  std::vector<std::string> all = compose::losses_of_update(was_running() ? with_one_offs(before_, working) : before_,
                                                           is_one_off() ? before_ : job());
  std::ranges::copy(storage_.losses(), std::back_inserter(all));
  return all;
}

io::Task<Result<LaunchPreview>> ProjectLaunch::preview() {
  STEPPE_CO_TRY_VOID(co_await read_cluster());
  options_.description = before_.ui().description();  // A retry is no difference in the files.
  STEPPE_CO_TRY_VOID(translate());

  const Context::ReadAhead ahead = co_await context_.read_ahead(reads_of_variables(project_.name, translation_));
  std::map<std::string, compose::ItemUse> use;
  if (!before_.id().empty() && !translation_.variables.empty()) {
    STEPPE_CO_TRY(use, co_await item_use_of_project(context_, project_.name));
  }

  LaunchPreview out;
  for (const auto& [path, items] : translation_.variables) {
    STEPPE_CO_TRY(const VariableUpdate update,
                  (co_await plan_variable_update(context_, path, items, use[path])).wrap(path));
    options_.item_names[path] = update.plan.names;
    out.variables.push_back(path);
    if (!std::ranges::includes(update.stored, update.plan.items)) out.changed_variables.push_back(path);
  }
  if (!options_.item_names.empty()) STEPPE_CO_TRY_VOID(translate());

  out.job = job();
  out.origin = origin_of(project_).comment();
  out.notes = notes();
  out.losses = losses();
  STEPPE_CO_TRY(out.harms, co_await harms_of_new_type());
  co_return out;
}

io::Task<std::optional<int>> ProjectLaunch::show_plan() {
  if (flags_.on("verbose") || flags_.on("dry-run")) tell_notes(context_, translation_);
  else if (context_.command() != "compose run") tell_main_notes(context_, translation_);
  for (const std::string& note : notes()) context_.ui().warn(printable(note));
  if (flags_.on("dry-run")) co_await show_trial(context_, job(), due_builds());

  tell_losses(context_, project_.name, losses());
  if (flags_.on("dry-run")) co_return end_dry_run(context_, harms_);

  if (flags_.given("node-pool") && context_.command() != "cluster apply")
    context_.consent().accept(schema::HarmKind::kMoveSecrets);
  const Result<> agreed = co_await agree_to(context_, harms_);
  if (!agreed.ok()) co_return fail(context_, "deploying the project", agreed.error());
  co_return std::nullopt;
}

io::Task<Result<>> ProjectLaunch::send_variable(std::string path, const compose::ItemUse& use) {
  compose::Items items = translation_.variables.at(path);
  for (const auto& [original, from_files] : translation_.variables) {
    if (!is_one_off() || !original.ends_with("/" + compose::task_name(scope_.copied_service))) continue;

    STEPPE_CO_TRY(const schema::Variable stored, (co_await read_variable(context_, original)).wrap(original));
    for (const auto& [name, value] : compose::direct_values(items, stored)) {
      if (!scope_.own_secrets.contains(name)) items[name] = value;
    }
  }

  auto names = co_await store_variable(context_, path, items, use);
  if (!names.ok() && scope_.yields) names = co_await store_variable(context_, path, items, use);
  STEPPE_CO_TRY(options_.item_names[path], std::move(names).wrap(path));
  co_return Result<>();
}

io::Task<Result<>> ProjectLaunch::send() {
  std::vector<compose::Build> builds = due_builds();
  for (compose::Build& build : builds) {
    if (build.is_for_pool) STEPPE_CO_TRY_VOID(compose::choose_platform(platform_, build));
    STEPPE_CO_TRY(const std::string digest, co_await build_and_push(context_, build));
    options_.image_digests[build.name] = digest;
    new_digests_[build.name] = digest;
  }

  std::vector<Context::Read> reads = reads_of_variables(project_.name, translation_);
  if (!is_one_off()) reads.insert(reads.end(), {{pulled_route(project_.name)}, {source_route(project_.name)}});
  const Context::ReadAhead ahead = co_await context_.read_ahead(std::move(reads));
  if (!scope_.keeps_running && !is_one_off()) source_ = co_await read_source(context_, project_.name);
  if (flags_.text("pull") != "always" && !scope_.keeps_running && !scope_.keeps_images) {
    STEPPE_CO_TRY(pulled_, co_await PulledImages::read(context_, before_));
  }

  std::map<std::string, compose::ItemUse> use;
  if (!before_.id().empty() && !translation_.variables.empty() && !is_one_off()) {
    STEPPE_CO_TRY(use, co_await item_use_of_project(context_, project_.name));
  }
  std::vector<io::Task<Result<>>> stores;
  for (const auto& [path, items] : translation_.variables) {
    if (chosen_.contains(std::string(split(path, '/').at(3)))) stores.push_back(send_variable(path, use[path]));
  }
  STEPPE_CO_TRY_VOID(co_await run_together(context_.loop(), std::move(stores), kWritesTogether));

  if (!builds.empty() || !options_.item_names.empty()) STEPPE_CO_TRY_VOID(translate());
  STEPPE_CO_TRY_VOID(co_await upload_artifacts(context_, job(), artifacts_));
  co_return co_await storage_.send(job());
}

io::Task<Result<>> ProjectLaunch::keep_written_files() {
  if (is_one_off()) co_return Result<>();

  schema::Job present = before_;
  present.set_job_modify_index(scope_.expected_index.value_or(before_.job_modify_index()));
  const ReplacedProject project{present, job(), allocs_, storage_.binds(), storage_.overwritten_binds()};
  STEPPE_CO_TRY(const std::optional<uint64_t> stopped_at, co_await carry_written_uploads(context_, project));
  if (stopped_at) scope_.expected_index = stopped_at;
  co_return Result<>();
}

io::Task<Result<>> ProjectLaunch::register_job() {
  if (is_one_off()) {
    STEPPE_CO_TRY(reply_, co_await submit_one_off(context_, before_, request_));
    co_return Result<>();
  }

  const std::string policy = flags_.text("pull");
  request_.set_keep_images(is_partial() || scope_.keeps_images || policy == "missing" || policy == "never");
  for (const schema::TaskGroup& group : job().task_groups()) {
    for (const schema::Task& task : group.tasks()) {
      const bool by_file = policy.empty() && is_partial() && job_settings::kPull.of(task).word == "always";
      if (chosen_.contains(group.name()) && !scope_.keeps_running && (policy == "always" || by_file))
        follow_tag(group, task, request_);
    }
  }

  pulled_.deploy(chosen_, request_);

  // Groups that were copied from the job must not undo what somebody else has changed since.
  if (std::cmp_greater(job().task_groups_size(), chosen_.size()) || is_partial() || scope_.expected_index) {
    request_.set_enforce_index(true);
    request_.set_job_modify_index(scope_.expected_index.value_or(before_.job_modify_index()));
  }

  if (compose::changes_type(before_, job())) {
    STEPPE_CO_TRY_VOID(co_await context_.request("DELETE", project_path(project_.name), {}));
    STEPPE_CO_TRY_VOID(co_await await_stop(context_, before_, {}, std::nullopt));
    STEPPE_CO_TRY_VOID(co_await purge_project(context_, project_.name));
    request_.set_job_modify_index(0);
  }
  if (scope_.register_by) co_return co_await scope_.register_by(request_);

  STEPPE_CO_TRY_VOID(co_await context_.put_into("/v1/jobs", {}, request_, &reply_));
  (void)co_await pulled_.store(context_);  // What stays is for a digest that the job no longer has.
  co_return Result<>();
}

io::Task<int> ProjectLaunch::report_refusal(Error error) {
  if (scope_.yields) {
    const Result<std::optional<schema::Job>> now = co_await find_project_job(context_, project_.name);
    was_overtaken_ = now.ok() && now->value_or(schema::Job()).job_modify_index() != before_.job_modify_index();
  }
  co_return was_overtaken_ ? 1 : fail(context_, "submitting the project's job", error);
}

io::Task<std::optional<int>> ProjectLaunch::prepare() {
  const Result<> read = co_await read_cluster();
  if (!read.ok()) co_return fail(context_, "preparing the project", read.error());
  if (const Result<> translated = translate(); !translated.ok()) co_return refuse_project(context_, translated.error());
  co_return std::nullopt;
}

io::Task<std::optional<int>> ProjectLaunch::submit() {
  if (!request_.has_job()) {
    const std::optional<int> failed = co_await prepare();
    if (failed) co_return failed;
  }
  if (chosen_.empty()) co_return 0;

  const Result<> checked = co_await check();
  if (!checked.ok()) co_return fail(context_, "preparing the project", checked.error());
  const std::optional<int> ended = co_await show_plan();
  if (ended) co_return ended;

  if (is_retry_)
    context_.ui().line(std::format("==> Version {} has failed, so the project is deployed again", before_.version()));
  const Result<> sent = co_await send();
  if (!sent.ok()) co_return fail(context_, "preparing the project", sent.error());
  const Result<> kept = co_await keep_written_files();
  if (!kept.ok()) co_return fail(context_, "keeping what the services have written", kept.error());
  const Result<> registered = co_await register_job();
  if (!registered.ok()) co_return co_await report_refusal(registered.error());

  const schema::AllocListReply doomed = doomed_one_offs();
  for (const schema::AllocListStub& alloc : doomed.allocations()) {
    const Result<> stopped = co_await stop_one_off(context_, alloc.job_id());
    if (!stopped.ok()) context_.ui().warn(printable(alloc.task_group() + " stays: " + stopped.error().message()));
  }
  if (is_one_off()) co_return std::nullopt;

  if (!scope_.keeps_running) {
    co_await store_source(context_, project_.name, source_of(project_, options_, translation_, files_),
                          translation_.job_text, source_);
  }
  if (!reply_.warnings().empty()) context_.ui().warn(reply_.warnings());
  tell_moved_images(context_, reply_);
  co_return std::nullopt;
}

io::Task<bool> ProjectLaunch::confirm_files() {
  const schema::Job started = is_one_off() ? model::as_one_off_job(job()) : job();
  co_return co_await storage_.finish(started);
}

bool ProjectLaunch::has_nothing_to_deploy() const {
  if (!reply_.unchanged() || before_.type() != "service") return false;

  int wanted = 0;
  for (const schema::TaskGroup& group : before_.task_groups()) wanted += group.count();
  const auto is_settled = [&](const schema::AllocListStub& alloc) {
    return alloc.job_version() == before_.version() && alloc.client_status() == "running" &&
           alloc.deployment_status().healthy();
  };
  return allocs_.allocations_size() == wanted && std::ranges::all_of(allocs_.allocations(), is_settled);
}

io::Task<int> ProjectLaunch::await() {
  const int status = co_await monitor_eval(context_, reply_.eval_id(), flags_.on("verbose"));
  const bool has_its_files = co_await storage_.finish(job());
  const bool has_sent_files = is_retry_ ? !model::seeds_of(job()).empty() : compose::has_new_seeds(before_, job());
  if (status == 1 && has_sent_files && !before_.id().empty())
    context_.ui().warn(
        "A revert leaves the files that were sent to writable binds. If they are the cause, correct them "
        "here and send them with `compose up`");
  co_return status == 0 && !has_its_files ? 1 : status;
}

}  // namespace steppe::cli
