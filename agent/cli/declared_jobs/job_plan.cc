#include "agent/cli/declared_jobs/job_plan.h"

#include <algorithm>
#include <format>
#include <iterator>

#include "agent/acl/reads/task_reads.h"
#include "agent/cli/core/show.h"
#include "agent/cli/declared_blocks/json_tree.h"
#include "agent/cli/declared_jobs/job_comparison.h"
#include "agent/cli/declared_jobs/job_difference.h"
#include "agent/cli/declared_jobs/job_files.h"
#include "agent/cli/declared_jobs/projects.h"
#include "agent/cli/declared_jobs/secret_inputs.h"
#include "agent/cli/declared_jobs/submitted_inputs.h"
#include "agent/cli/job/job_devices.h"
#include "agent/lib/content_names/content_names.h"
#include "agent/model/advice/command_line.h"
#include "agent/model/backup/backup_policy.h"
#include "agent/model/canonicalize.h"
#include "agent/model/connect.h"
#include "agent/model/devices/device_asks.h"
#include "agent/model/group_checks/group_checks.h"
#include "agent/model/group_data.h"
#include "agent/model/groups/project_tree.h"
#include "agent/model/pinned_image.h"
#include "agent/model/standby/standby_policy.h"
#include "agent/model/update_kind.h"
#include "agent/model/validate.h"
#include "agent/schema/codec.h"
#include "agent/schema/content.pb.h"
#include "agent/schema/rpc.pb.h"
#include "init/base/text.h"

namespace steppe::cli::declared {
namespace {

// Is empty for a token that may only read.
io::Task<Result<schema::JobPlanReply>> plan_of_servers(Context& context, const schema::Job& job) {
  schema::JobPlanRequest request;
  *request.mutable_job() = job;
  request.set_diff(true);
  std::string body = schema::write_json(request, {.redact = false});
  STEPPE_CO_TRY(const http::Response answer, co_await context.exchange("PUT", job_route(job.id()) + "/plan",
                                                                       in_space(job.namespace_()), std::move(body)));

  schema::JobPlanReply reply;
  if (answer.status == 200) STEPPE_CO_TRY_VOID(read_answer(answer.body, &reply));
  else if (answer.status != 403) co_return refusal(answer);
  co_return reply;
}

// Only the servers know whether the stored pool and priority are their defaults, or were in an earlier text.
io::Task<schema::Job> with_cluster_defaults(Context& context, schema::Job job, const schema::Job& stored) {
  const bool lacks_pool = job.node_pool().empty() && stored.node_pool() != "default";
  const bool lacks_priority = !job.has_priority() && stored.priority() != model::JobDefaults().priority;
  if (!lacks_pool && !lacks_priority) co_return job;

  // No registry is asked about an image with a digest.
  schema::Job trial = job;
  for (schema::TaskGroup& group : *trial.mutable_task_groups()) {
    for (schema::Task& task : *group.mutable_tasks()) {
      if (!model::image_of(task).empty())
        (*task.mutable_config())["image"].set_text("trial@sha256:" + std::string(64, '0'));
    }
  }

  const schema::JobPlanReply plan = (co_await plan_of_servers(context, trial)).value_or(schema::JobPlanReply());
  if (lacks_pool) job.set_node_pool(stored.node_pool());
  if (lacks_priority) job.set_priority(stored.priority());
  for (const schema::FieldDiff& field : plan.diff().fields()) {
    if (field.name() == "NodePool") job.set_node_pool(field.new_value());
    if (field.name() == "Priority") job.set_priority(parse_int(field.new_value()).value_or(stored.priority()));
  }
  co_return job;
}

std::optional<int64_t> count_in(const schema::Job& job, const std::string& name) {
  const schema::TaskGroup* group = model::find_group(job, name);
  return group == nullptr ? std::nullopt : std::optional(group->count());
}

io::Task<Result<>> keep_counts(Context& context, DeclaredJob& declared, const schema::Job& stored,
                               std::vector<std::string>& notes) {
  const schema::Job wanted = comparable(declared.job);
  const auto differs = [&](const schema::TaskGroup& group) {
    return count_in(stored, group.name()).value_or(group.count()) != group.count();
  };
  if (std::ranges::none_of(wanted.task_groups(), differs)) co_return Result<>();

  schema::JobScaleStatus status;
  STEPPE_CO_TRY_VOID(
      co_await context.get_into(job_route(stored.id()) + "/scale", in_space(stored.namespace_()), &status));
  STEPPE_CO_TRY(const schema::JobSubmission text, co_await fetch_submission(context, stored));
  const schema::Job submitted = comparable(parse_submission(context, declared, text).value_or(schema::Job()));

  for (schema::TaskGroup& group : *declared.job.mutable_task_groups()) {
    const schema::TaskGroup* whole = model::find_group(wanted, group.name());
    if (whole == nullptr || !differs(*whole)) continue;
    const schema::TaskGroupScaleStatus& scale = (*status.mutable_task_groups())[group.name()];
    if (!keeps_scaled_count(scale, whole->count(), count_in(submitted, group.name()))) continue;

    group.set_count(scale.desired());
    if (whole->has_scaling()) {
      // An omitted minimum is the file's count.
      group.mutable_scaling()->set_min(whole->scaling().min());
      group.set_count(std::max(whole->scaling().min(), std::min(scale.desired(), whole->scaling().max())));
    }
    notes.push_back(std::format("group \"{}\" stays scaled to {}, and its file says {}", group.name(), group.count(),
                                whole->count()));
  }
  co_return Result<>();
}

// The servers' checks that need no cluster. They judge the limits that their configuration sets.
Result<> check_offline(schema::Job job) {
  model::canonicalize(&job);
  if (job.region().empty()) job.set_region("global");
  model::add_sidecars(&job);

  std::vector<std::string> errors = model::validate(job, {.max_priority = INT16_MAX, .max_count = INT32_MAX}).errors;
  std::ranges::move(model::check_group_keys(job), std::back_inserter(errors));
  if (!errors.empty()) return {Code::kInvalid, model::join_errors(errors)};

  STEPPE_TRY_VOID(model::check_standby_policies(job));
  STEPPE_TRY_VOID(model::check_backup_policies(job));
  return model::check_device_asks(job);
}

// The request that finds an entry of content_of().
http::Query content_query(const std::string& space, const std::string& source) {
  http::Query query = in_space(space);
  if (const auto artifact = content::ArtifactName::parse(source); artifact.ok()) {
    query.add("reference", artifact->digest);
    return query;
  }

  const size_t name_end = source.find_first_of(":@"), reference = source.contains('@') ? source.find('@') : name_end;
  query.add("repository", source.substr(0, name_end));
  query.add("reference", reference == std::string::npos ? "latest" : source.substr(reference + 1));
  return query;
}

std::vector<SecretRef> variables_awaited_by(const schema::Job& job) {
  const auto asks_first = [](const schema::Template& one) { return one.embedded_tmpl().contains("nomadVarExists"); };
  std::vector<SecretRef> variables;
  for (const schema::TaskGroup& group : job.task_groups()) {
    for (schema::Task task : group.tasks()) {
      auto& templates = *task.mutable_templates();
      templates.erase(std::remove_if(templates.begin(), templates.end(), asks_first), templates.end());

      for (const endpoint::Right& read : rights::reads_of(job, group, task)) {
        if (read.kind == endpoint::Right::Kind::kVariable && !read.name.starts_with("kv:"))
          variables.push_back({read.space, read.name, ""});
      }
    }
  }
  return variables;
}

class JobPlanner {
 public:
  JobPlanner(Session& session, Change& change)
      : session_(session), context_(session.context), change_(change), declared_(job_of(*change.wanted)) {}

  io::Task<Result<>> run() {
    change_.calls.push_back({"PUT", "/v1/jobs", declared_.name.space});
    STEPPE_CO_TRY_VOID(co_await parse_with_secrets(context_, declared_));
    if (!declared_.is_parsed) {
      change_.notes.emplace_back("it can be checked only when its secret inputs are stored");
      co_return Result<>();
    }
    change_.kept_secrets = change_.wanted->secrets;

    // Also one that is not listed, since a list leaves out what the token may not read.
    STEPPE_CO_TRY(declared_.stored, (co_await fetch_job(context_, declared_.name)).wrap("read it"));
    if (declared_.stored && change_.live == nullptr)
      co_return Error(Code::kExists, "it exists, and was not listed: it is new, or the token lacks list-jobs");
    const schema::Job stored = declared_.stored.value_or(schema::Job());
    const bool exists = declared_.stored.has_value();
    if (is_project() && (exists || !awaits_its_needs(session_, job())))
      STEPPE_CO_TRY_VOID(co_await translate_project());

    declared_.job.set_stop(!declared_.starts && (!exists || stored.stop()));
    if (job().stop()) note_stop();
    else if (!is_project()) change_.task_reads = variables_awaited_by(comparable(job()));

    if (exists) STEPPE_CO_TRY_VOID(co_await compare(stored));
    else if (!job().stop()) add_effects(effects_on_tasks({}, comparable(job())));
    if (change_.action == Action::kNone) co_return Result<>();
    co_return co_await check();
  }

 private:
  const schema::Job& job() const { return declared_.job; }
  bool is_project() const { return declared_.form == DeclaredJob::Form::kProject; }

  void add_effects(const std::vector<std::string>& effects) {
    change_.effects.insert(change_.effects.end(), effects.begin(), effects.end());
  }

  void add_harms(const schema::JobPlanReply& plan) {
    change_.harms.insert(change_.harms.end(), plan.harms().begin(), plan.harms().end());
  }

  bool awaits_volume(const std::string& name) const {
    const auto is_new = [&](const auto& volume) {
      const char* kind = volume.second.type() == "csi" ? "CSI volume" : "volume";
      const auto found = session_.to_create.lower_bound({kind, job().namespace_(), volume.second.source()});
      return found != session_.to_create.end() && found->kind == kind && found->space == job().namespace_() &&
             found->name.starts_with(volume.second.source());
    };
    const schema::TaskGroup* group = model::find_group(job(), name);
    return group != nullptr && std::ranges::any_of(group->volumes(), is_new);
  }

  void note_stop() {
    const std::string command =
        CommandLine("job start").in(job().namespace_()).operand(job().id()).quoted(context_.program());
    change_.notes.push_back("it has start = false, and is stopped until " + command);
  }

  io::Task<Result<>> translate_project() {
    STEPPE_CO_TRY(const LaunchPreview preview, co_await preview_project(context_, declared_, NodeCheck::kSkip));
    declared_.job = preview.job;
    declared_.warnings += "\n" + join(preview.notes, "\n");
    add_effects(preview.losses);
    std::ranges::copy(preview.harms, std::back_inserter(change_.harms));

    for (const std::string& path : preview.variables)
      change_.calls.push_back({"PUT", "/v1/var/" + path, declared_.name.space});
    for (const std::string& path : preview.changed_variables) change_.details.push_back("~ the variable " + path);
    for (const std::string& service : preview.built_services)
      change_.notes.push_back(service + " is built only when the project changes: its sources are not compared");
    co_return Result<>();
  }

  io::Task<Result<Secrecy>> secrecy_of(const schema::Job& stored) {
    STEPPE_CO_TRY(const schema::JobSubmission text, co_await fetch_submission(context_, stored));
    Secrecy secrecy{.texts = declared_.text + declared_.variables, .values = declared_.secrets};
    if (is_project()) {
      // The text that it was submitted with has the earlier values of .env.
      secrecy.has_secret_inputs = !declared_.project.looked_up.empty();
      co_return secrecy;
    }

    schema::JobSubmission in_folder = text;
    in_folder.set_variables(declared_.variables);
    in_folder.clear_variable_flags();
    const SubmittedInputs named_public = submitted_inputs(in_folder).value_or(SubmittedInputs());
    const Result<SubmittedInputs> read = submitted_inputs(text);
    const SubmittedInputs inputs = read.value_or(SubmittedInputs());

    secrecy.texts += text.source();
    for (const auto& [name, input] : inputs) {
      if (named_public.contains(name) && !declared_.secrets.contains(name)) secrecy.texts += input.text;
      else secrecy.values["former " + name] = input.text;
    }
    secrecy.has_secret_inputs =
        !read.ok() || !secrecy.values.empty() || reads_files(text.source()) || !declared_.included.empty();
    co_return secrecy;
  }

  io::Task<Result<>> compare(const schema::Job& stored) {
    STEPPE_CO_TRY(const JobComparison compared, co_await compare_with_stored(context_, declared_, stored));
    std::ranges::copy(compared.notes, std::back_inserter(change_.notes));
    if (stored.stop() != job().stop()) change_.details.emplace_back("~ it is stopped, and has no start = false");
    if (compared.is_same && !job().stop()) co_await add_missing_uploads();
    if (compared.is_same && change_.details.empty()) {
      change_.action = Action::kNone;
      co_return Result<>();
    }

    const schema::Job before = comparable(stored), after = comparable(compared.wanted);
    STEPPE_CO_TRY_VOID(model::validate_update(before, after).wrap("purge the job first"));
    STEPPE_CO_TRY(const Secrecy secrecy, co_await secrecy_of(stored));
    STEPPE_CO_TRY(const std::vector<std::string> lines, job_difference(before, after, secrecy));
    std::ranges::copy(lines, std::back_inserter(change_.details));
    if (change_.details.empty()) change_.details.emplace_back("~ the order of blocks or of a list");
    if (job().stop()) co_return Result<>();

    add_effects(effects_on_tasks(stored.stop() ? schema::Job() : before, after));
    for (const schema::TaskGroup& group : after.task_groups()) {
      if (model::update_kind(before, after, group.name()) == model::UpdateKind::kInPlace)
        in_place_.insert(group.name());
    }

    const Result<schema::JobDevices> fleet = co_await fetch_devices(context_, declared_.name);
    if (fleet.ok() && !fleet->rules().empty())
      change_.notes.emplace_back("devices that are held keep their version until `job release`");
    co_return Result<>();
  }

  bool brings(const std::string& source) const {
    if (is_project()) return content::is_artifact_source(source);

    return std::ranges::any_of(declared_.artifacts, [&](const LocalArtifact& local) {
      return source.starts_with(local.seed ? local.seed->source() : local.source());
    });
  }

  io::Task<Result<bool>> cluster_has(std::string source) {
    schema::ContentFindReply found;
    STEPPE_CO_TRY_VOID(
        co_await context_.get_into("/v1/content/find", content_query(job().namespace_(), source), &found, "Blobs"));
    co_return !found.blobs().empty();
  }

  // A snapshot restores a job without its files. A token that may not look for them can still plan.
  io::Task<void> add_missing_uploads() {
    for (const std::string& source : content_of(job())) {
      if (!brings(source)) continue;

      const Result<bool> is_stored = co_await cluster_has(source);
      if (is_stored.ok() && !*is_stored) change_.details.push_back("+ an upload that no server has: " + source);
    }
  }

  io::Task<Result<>> check_content() {
    for (const std::string& source : content_of(job())) {
      const bool is_in_use = declared_.stored && std::ranges::contains(content_of(*declared_.stored), source);
      if (is_in_use || source.contains("${") || brings(source)) continue;

      STEPPE_CO_TRY(const bool is_stored, co_await cluster_has(source));
      if (!is_stored) {
        co_return Error(Code::kNotFound, std::format("the cluster lacks {}: upload or push it, put the job's own files "
                                                     "into the folder, or begin with `backup rebuild`",
                                                     source));
      }
    }
    co_return Result<>();
  }

  void add_warnings(const std::string& warnings) {
    const std::string text = without_secrets(warnings, declared_.secrets);
    for (std::string_view line : split(text, '\n')) {
      if (line.starts_with("* ")) line.remove_prefix(2);
      if (trim(line).empty() || line.ends_with("warning(s):")) continue;

      // The API tells of missing rights on volumes only by this warning.
      (line.starts_with("this token cannot run the job") ? change_.lacks : change_.notes).emplace_back(line);
    }
  }

  io::Task<Result<>> check_region() {
    if (job().region().empty() || job().region() == "global") co_return Result<>();

    Json regions;
    STEPPE_CO_TRY_VOID(co_await context_.get_into("/v1/regions", {}, &regions));
    if (std::ranges::contains(texts_at(regions, ""), job().region())) co_return Result<>();
    co_return Error(Code::kInvalid, std::format("the cluster has no region \"{}\": remove that key", job().region()));
  }

  io::Task<Result<>> check() {
    STEPPE_CO_TRY_VOID(co_await check_region());
    add_warnings(declared_.warnings);
    if (!is_project()) STEPPE_CO_TRY_VOID(co_await check_content());
    if (awaits_its_needs(session_, job())) co_return check_offline(job());
    if (is_project()) {
      STEPPE_CO_TRY_VOID(co_await preview_project(context_, declared_, NodeCheck::kRequire));
      // The servers plan no change of a job's type.
      const Result<schema::JobPlanReply> plan = co_await plan_of_servers(context_, job());
      if (plan.ok()) add_harms(*plan);
      co_return Result<>();
    }

    schema::Job running = job();
    running.set_stop(false);
    STEPPE_CO_TRY(const schema::JobPlanReply plan, co_await plan_of_servers(context_, running));
    if (!plan.has_diff()) co_return check_offline(job());
    add_warnings(plan.warnings());
    if (job().stop()) co_return Result<>();
    add_harms(plan);

    for (const auto& [group, metric] : sorted(plan.failed_tg_allocs())) {
      if (!awaits_volume(group))
        change_.notes.push_back(std::format("group \"{}\" finds no node in the cluster as it is now", group));
    }

    // The servers' plan also follows moved tags, which the apply does not.
    for (const schema::TaskGroupDiff& group : plan.diff().task_groups()) {
      for (const schema::TaskDiff& task : group.tasks()) {
        if (std::ranges::contains(task.annotations(), "forces create/destroy update")) in_place_.erase(group.name());
      }
    }
    for (const auto& [group, updates] : sorted(plan.annotations().desired_tg_updates())) {
      if (in_place_.contains(group) && updates.destructive_update() + updates.migrate() > 0)
        change_.effects.push_back(std::format("restarts instances of group \"{}\" whose node no longer suits", group));
    }
    for (const schema::AllocListStub& alloc : plan.annotations().preempted_allocs())
      change_.effects.push_back("preempts " + alloc.name());
    co_return Result<>();
  }

  Session& session_;
  Context& context_;
  Change& change_;
  DeclaredJob& declared_;
  std::set<std::string> in_place_;  // the groups whose change needs no restart by itself
};

// To the servers this is Nomad's `job stop`, which they never refuse.
schema::Harm loss_of_sticky_disk(const schema::Job& job, const schema::TaskGroup& group) {
  return schema::make_harm(
      schema::HarmKind::kDeleteData, std::format("{}/{}/{}", job.namespace_(), job.id(), group.name()),
      std::format("The job {} is pruned, and the sticky disk of its group {} is deleted when it is collected.",
                  job.id(), group.name()));
}

io::Task<Result<>> plan_stop(Context& context, Change& change) {
  const JobName name{change.live->name, change.live->space};
  STEPPE_CO_TRY(const std::optional<schema::Job> stored, co_await fetch_job(context, name));
  if (!stored || stored->stop()) {
    change.action = Action::kNone;
    co_return Result<>();
  }

  change.calls.push_back({"DELETE", job_route(name.id), name.space});
  if (stored->has_periodic() || stored->has_parameterized_job()) change.effects = {"starts no more runs"};
  else change.effects = effects_on_tasks(*stored, {});

  std::set<std::string> data;
  for (const schema::TaskGroup& group : stored->task_groups()) {
    for (const model::GroupData& one : model::group_data(group)) {
      if (!one.writable || !model::is_lasting(*stored, group, one)) continue;

      if (one.kind == model::kStickyDisk) change.harms.push_back(loss_of_sticky_disk(*stored, group));
      else data.emplace(trim(one.kind + " " + one.name));
    }
  }
  if (!data.empty()) {
    change.effects.push_back(std::format("leaves its data behind: {}. A renamed project starts with empty volumes",
                                         join({data.begin(), data.end()}, ", ")));
  }
  co_return Result<>();
}

}  // namespace

io::Task<Result<JobComparison>> compare_with_stored(Context& context, DeclaredJob& declared,
                                                    const schema::Job& stored) {
  JobComparison out;
  keep_digests(stored, declared.job);
  STEPPE_CO_TRY_VOID(co_await keep_counts(context, declared, stored, out.notes));

  out.wanted = co_await with_cluster_defaults(context, declared.job, stored);
  out.is_same = is_same_job(stored, out.wanted);
  co_return out;
}

std::vector<std::string> content_of(const schema::Job& job) {
  std::set<std::string> sources;
  for (const model::MountedSeed& seed : model::seeds_of(job)) sources.insert(seed.source);
  for (const schema::TaskGroup& group : job.task_groups()) {
    for (const schema::Task& task : group.tasks()) {
      sources.insert(model::image_of(task));
      for (const schema::TaskArtifact& artifact : task.artifacts()) sources.insert(artifact.getter_source());
    }
  }

  std::erase_if(sources, [](const std::string& source) {
    return !content::is_artifact_source(source) && !source.starts_with(content::pushed_repository(""));
  });
  return {sources.begin(), sources.end()};
}

io::Task<Result<>> plan_job(Session& session, Change& change) {
  change.details.clear();
  if (change.action == Action::kRemove) co_return co_await plan_stop(session.context, change);

  JobPlanner planner(session, change);
  const Result<> planned = co_await planner.run();
  if (planned.ok()) co_return planned;
  co_return Error(planned.error().code(), without_secrets(planned.error().message(), job_of(*change.wanted).secrets));
}

}  // namespace steppe::cli::declared
