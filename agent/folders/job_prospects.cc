#include "agent/folders/job_prospects.h"

#include <algorithm>
#include <format>

#include "agent/acl/reads/task_reads.h"
#include "agent/lib/content_names/content_names.h"
#include "agent/model/secret_references.h"
#include "agent/model/update_kind.h"
#include "agent/monitoring/conditions/placement_diagnosis.h"
#include "agent/scheduler/scheduler.h"
#include "agent/server/content/job_check.h"
#include "agent/server/jobs/image_pinning.h"
#include "agent/server/jobs/job_endpoint.h"
#include "agent/server/jobs/job_harms.h"
#include "agent/server/jobs/model_pinning.h"
#include "agent/server/tenancy/quota_rules.h"
#include "agent/server/tenancy/variable_rules.h"

namespace steppe::folders {
namespace {

// No node is asked: an apply follows no tag, and a new one changes its task anyway.
endpoint::Outcome<> check_content_and_pin(const state::Snapshot& snapshot, const schema::FolderObject& object,
                                          schema::Job& job) {
  schema::Job rest = job;
  const auto is_brought = [&](const schema::TaskArtifact& artifact) {
    return std::ranges::contains(object.brings(), artifact.getter_source());
  };
  for (schema::TaskGroup& group : *rest.mutable_task_groups()) {
    for (schema::Task& task : *group.mutable_tasks()) {
      auto& artifacts = *task.mutable_artifacts();
      artifacts.erase(std::remove_if(artifacts.begin(), artifacts.end(), is_brought), artifacts.end());
    }
  }
  STEPPE_TRY_VOID(content::check_artifacts(snapshot, job.namespace_(), rest));

  schema::JobRegisterRequest keeping;
  keeping.set_keep_images(true);
  const auto images = server::ImagePinning::begin(snapshot, keeping, job);
  if (!images.ok() && std::ranges::all_of(object.brings(), content::is_artifact_source)) return images.error();
  if (images.ok()) STEPPE_TRY_VOID(images->finish(job));

  STEPPE_TRY(const server::ModelPinning models, server::ModelPinning::begin(snapshot, keeping, job));
  STEPPE_TRY_VOID(models.finish(job));
  return {};
}

scheduler::Outcome try_placing(const Trial& trial, schema::Job& job) {
  const state::Snapshot& snapshot = trial.snapshot;
  const auto stored = snapshot.job(job.namespace_(), job.id());
  job.set_create_index(stored ? stored->create_index() : 0);
  job.set_version(stored ? stored->version() + 1 : 0);
  job.set_job_modify_index(snapshot.index() + 1);

  schema::Evaluation eval = trial.eval;
  eval.set_namespace_(job.namespace_());
  eval.set_job_id(job.id());
  eval.set_type(job.type());
  eval.set_priority(job.priority());

  scheduler::Options options{.now = trial.now, .config = server::scheduler_config(snapshot), .annotate = true};
  options.quota = server::quota_for(snapshot, job.namespace_(), trial.core.settings.region);
  return scheduler::Scheduler().schedule_job(eval, job, snapshot, options);
}

// Whether a volume of the group is the folder's. The apply creates it if it is missing.
bool has_declared_volume(const Trial& trial, const schema::Job& job, const schema::TaskGroup& group) {
  return std::ranges::any_of(group.volumes(), [&](const auto& volume) {
    return std::ranges::any_of(trial.request.objects(), [&](const schema::FolderObject& object) {
      const schema::FolderKey& key = object.key();
      const std::string& source = volume.second.source();
      return key.kind().ends_with("volume") && key.namespace_() == job.namespace_() &&
             (key.name() == source || key.name().starts_with(source + "["));
    });
  });
}

void add_unplaced_groups(const Trial& trial, const schema::Job& job, const scheduler::Outcome& outcome,
                         schema::FolderVerdict& verdict) {
  std::set<std::string> stranded;  // that run now, and of which the plan keeps or places nothing
  for (const state::AllocView& alloc :
       trial.snapshot.allocs_by_job(job.namespace_(), job.id(), state::Incarnation::kCurrent)) {
    if (!alloc.terminal() && alloc.client_status() == state::ClientStatus::kRunning)
      stranded.emplace(alloc.task_group());
  }
  for (const auto& [node, placed] : outcome.plan.node_allocation()) {
    for (const schema::Allocation& alloc : placed.items()) stranded.erase(alloc.task_group());
  }

  for (const schema::TaskGroup& group : job.task_groups()) {
    const auto failed = outcome.eval.failed_tg_allocs().find(group.name());
    if (failed == outcome.eval.failed_tg_allocs().end() || has_declared_volume(trial, job, group)) continue;

    std::string cause = conditions::why_unplaced(trial.snapshot, job, group, failed->second, std::nullopt).cause;
    if (stranded.contains(group.name())) verdict.add_obstacles(std::move(cause));
    else verdict.add_notes(std::move(cause));
  }
}

schema::FolderSecret secret_at(std::string space, std::string path, std::string_view item) {
  schema::FolderSecret secret;
  secret.set_namespace_(std::move(space));
  secret.set_path(std::move(path));
  secret.set_item(std::string(item));
  return secret;
}

void add_awaited_items(const schema::Job& job, const schema::Task& task, std::vector<schema::FolderSecret>& secrets) {
  for (const schema::Secret& block : task.secrets()) {
    const auto space = block.config().find("namespace");
    if (block.provider() != "nomad" || block.path().contains("${")) continue;

    for (const model::SecretReference& reference : model::secret_references(task)) {
      if (const std::string_view item = reference.item_of(block.name()); !item.empty() && reference.is_plain())
        secrets.push_back(
            secret_at(space == block.config().end() ? job.namespace_() : space->second.text(), block.path(), item));
    }
  }
}

}  // namespace

endpoint::Outcome<> add_prospects(const Trial& trial, const schema::FolderObject& object, schema::Job job,
                                  schema::FolderVerdict& verdict) {
  STEPPE_TRY_VOID(check_content_and_pin(trial.snapshot, object, job));
  if (job.stop()) return {};

  const schema::Harms harms = server::harms_of_job(trial.snapshot, job, object.submission());
  verdict.mutable_harms()->Add(harms.begin(), harms.end());
  const auto stored = trial.snapshot.job(job.namespace_(), job.id());
  const schema::Job before = stored ? stored->decode() : job;
  if (!server::has_own_work(job) || before.type() != job.type()) return {};

  const scheduler::Outcome outcome = try_placing(trial, job);
  add_unplaced_groups(trial, job, outcome, verdict);
  const bool finds_no_node = !stored && outcome.plan.node_allocation().empty() && verdict.notes().empty();
  if (finds_no_node && job.type().starts_with("sys")) verdict.add_notes("it starts nowhere now: no node suits it");
  for (const auto& [group, updates] : outcome.plan.annotations().desired_tg_updates()) {
    if (updates.destructive_update() + updates.migrate() > 0 &&
        model::update_kind(before, job, group) == model::UpdateKind::kInPlace)
      verdict.add_effects(std::format("restarts instances of group \"{}\" whose node no longer suits", group));
  }
  for (const schema::AllocListStub& alloc : outcome.plan.annotations().preempted_allocs())
    verdict.add_effects(alloc.namespace_() == job.namespace_() ? "preempts " + alloc.name() : "preempts a task");
  std::ranges::sort(*verdict.mutable_effects());
  return {};
}

std::vector<schema::FolderSecret> secrets_awaited_by(const schema::Job& job) {
  const auto asks_first = [](const schema::Template& one) { return one.embedded_tmpl().contains("nomadVarExists"); };
  std::vector<schema::FolderSecret> secrets;
  for (const schema::TaskGroup& group : job.task_groups()) {
    for (schema::Task task : group.tasks()) {
      auto& templates = *task.mutable_templates();
      templates.erase(std::remove_if(templates.begin(), templates.end(), asks_first), templates.end());

      for (const endpoint::Right& read : rights::reads_of(job, group, task)) {
        if (read.kind == endpoint::Right::Kind::kVariable && !read.name.starts_with("kv:"))
          secrets.push_back(secret_at(read.space, read.name, ""));
      }
      add_awaited_items(job, task, secrets);
    }
  }
  return secrets;
}

endpoint::Outcome<> keep_missing_secrets(server::Core& core, const endpoint::Identity& who,
                                         schema::FolderVerdict& verdict) {
  const state::Snapshot snapshot = core.store.snapshot();
  const schema::FolderKey& key = verdict.key();
  google::protobuf::RepeatedPtrField<schema::FolderSecret> wanted;
  wanted.Swap(verdict.mutable_missing());

  for (schema::FolderSecret& secret : wanted) {
    // Whoever may submit a job can read its own variables by a task.
    const std::string& space = secret.namespace_();
    const bool is_own = key.kind() == "job" && space == key.namespace_() &&
                        (secret.path() + "/").starts_with(std::format("nomad/jobs/{}/", key.name())) &&
                        who.allows(endpoint::Capability::kSubmitJob, space);
    const bool may_read = is_own || who.allows_variable(endpoint::VariableAccess::kRead, space, secret.path());
    if (!may_read && !who.allows_variable(endpoint::VariableAccess::kList, space, secret.path())) continue;

    const std::optional<server::VariableRow> row = server::find_variable(snapshot, space, secret.path());
    if (row && (secret.item().empty() || !may_read)) continue;

    schema::Variable variable;
    if (row) STEPPE_TRY_VOID(server::open_variable(*core.keyring, *row, variable));
    secret.set_lacks_only_item(row.has_value());
    if (!variable.items().contains(secret.item())) *verdict.add_missing() = secret;
  }
  return {};
}

}  // namespace steppe::folders
