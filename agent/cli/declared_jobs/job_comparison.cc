#include "agent/cli/declared_jobs/job_comparison.h"

#include <algorithm>

#include "agent/compose/changes/services.h"
#include "agent/model/canonicalize.h"
#include "agent/model/connect.h"
#include "agent/model/floating/floating_address.h"
#include "agent/model/groups/service_state.h"
#include "agent/model/implied_constraints.h"
#include "agent/model/pinned_image.h"
#include "agent/model/settings/admission.h"
#include "agent/model/settings/job_settings.h"
#include "agent/model/update_kind.h"
#include "agent/schema/codec.h"

namespace steppe::cli::declared {
namespace {

constexpr int kScalingEventsKept = 20;

void clear_server_fields(schema::ScalingPolicy& policy) {
  policy.clear_id();
  policy.clear_target();
  policy.clear_create_index();
  policy.clear_modify_index();
}

void clear_server_fields(schema::TaskGroup& group) {
  auto& constraints = *group.mutable_constraints();
  const auto is_of_address = [](const schema::Constraint& one) {
    return one.l_target() == model::kFloatingSubnetsTarget;
  };
  constraints.erase(std::remove_if(constraints.begin(), constraints.end(), is_of_address), constraints.end());

  if (group.has_scaling()) clear_server_fields(*group.mutable_scaling());
  for (schema::Task& task : *group.mutable_tasks()) {
    task.clear_image_pin();
    for (schema::TaskArtifact& artifact : *task.mutable_artifacts()) artifact.clear_model_pin();
    for (schema::ScalingPolicy& policy : *task.mutable_scaling_policies()) clear_server_fields(policy);
  }
}

void keep_digest(const schema::Task& stored, schema::Task& task) {
  const std::string pinned = model::image_of(stored), image = model::image_of(task);
  const auto former = stored.meta().find(job_settings::kUnpinnedDigest.key);
  if (image.empty() || image.contains('@') || !pinned.contains('@') || image.starts_with("steppe.internal/")) return;

  schema::Task trial = task;
  model::pin_image(trial, pinned.substr(pinned.find('@') + 1), former == stored.meta().end() ? "" : former->second);
  if (model::image_of(trial) == pinned) task = std::move(trial);
}

}  // namespace

schema::Job without_server_fields(schema::Job job) {
  job.set_stop(false);
  job.clear_region();
  job.clear_status();
  job.clear_status_description();
  job.clear_stable();
  job.clear_version();
  job.clear_version_tag();
  job.clear_submit_time();
  job.clear_create_index();
  job.clear_modify_index();
  job.clear_job_modify_index();
  job.clear_nomad_token_id();
  job.clear_consul_token();
  job.clear_vault_token();

  compose::remove_groups(job, model::is_one_off);
  for (schema::TaskGroup& group : *job.mutable_task_groups()) clear_server_fields(group);
  return job;
}

schema::Job comparable(schema::Job job) {
  model::canonicalize(&job);
  job_settings::respell(job);
  model::add_sidecars(&job);
  model::add_implied_constraints(&job);
  model::canonicalize_as_stored(&job);
  return without_server_fields(std::move(job));
}

// By their JSON, since only that reaches the servers and comes back.
bool is_same_job(const schema::Job& one, const schema::Job& other) {
  return schema::write_json(comparable(one)) == schema::write_json(comparable(other));
}

bool is_same_but_for_counts(schema::Job one, schema::Job other) {
  for (schema::Job* job : {&one, &other}) {
    for (schema::TaskGroup& group : *job->mutable_task_groups()) group.set_count(1);
  }
  return is_same_job(one, other);
}

void keep_digests(const schema::Job& stored, schema::Job& wanted) {
  for (schema::TaskGroup& group : *wanted.mutable_task_groups()) {
    const schema::TaskGroup* before = model::find_group(stored, group.name());
    if (before == nullptr) continue;

    for (schema::Task& task : *group.mutable_tasks()) {
      const auto same = std::ranges::find(before->tasks(), task.name(), &schema::Task::name);
      if (same != before->tasks().end()) keep_digest(*same, task);
    }
  }
}

bool keeps_scaled_count(const schema::TaskGroupScaleStatus& scale, int64_t wanted, std::optional<int64_t> submitted) {
  // The events are the newest first. They lead back to the last count that a job's file has set.
  int64_t origin = scale.desired();
  bool is_scaled = false, is_cut_off = scale.events_size() >= kScalingEventsKept, had_wanted = false;
  for (const schema::ScalingEvent& event : scale.events()) {
    if (!event.has_count()) continue;
    if (event.count() != origin) {
      is_cut_off = false;
      break;
    }

    origin = event.previous_count();
    is_scaled = true;
    had_wanted = had_wanted || origin == wanted;
  }

  if (submitted) return (is_scaled || is_cut_off) && *submitted == wanted;
  return had_wanted || is_cut_off;
}

}  // namespace steppe::cli::declared
