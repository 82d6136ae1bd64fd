#include "agent/model/update_kind.h"

#include <map>
#include <string>

#include "agent/model/canonicalize.h"
#include "agent/model/equality.h"
#include "agent/model/groups/service_state.h"
#include "agent/model/groups/start_order.h"
#include "agent/model/settings/job_settings.h"
#include "agent/schema/job.pb.h"
#include "init/base/text.h"

namespace steppe::model {
namespace {

// The job as its author wrote it.
schema::Job specification(const schema::Job& job) {
  schema::Job spec = job;
  spec.clear_status();
  spec.clear_status_description();
  spec.clear_stable();
  spec.clear_version();
  spec.clear_version_tag();
  spec.clear_submit_time();
  spec.clear_create_index();
  spec.clear_modify_index();
  spec.clear_job_modify_index();
  spec.clear_nomad_token_id();
  canonicalize_as_stored(&spec);  // servers of another version may have stored it otherwise
  return spec;
}

// What only a new alloc can take on, of a group without its tasks.
schema::TaskGroup fixed_part(const schema::TaskGroup& group) {
  schema::TaskGroup fixed;
  *fixed.mutable_ephemeral_disk() = group.ephemeral_disk();
  *fixed.mutable_networks() = group.networks();
  *fixed.mutable_volumes() = group.volumes();
  if (group.has_consul()) *fixed.mutable_consul() = group.consul();
  if (group.has_restart_policy()) {
    fixed.mutable_restart_policy()->set_render_templates(group.restart_policy().render_templates());
  }
  // A mesh service has a proxy running beside the tasks.
  for (const auto& service : group.services()) {
    if (!service.has_connect()) continue;
    auto* mesh = fixed.add_services();
    mesh->set_name(service.name());
    mesh->set_port_label(service.port_label());
    *mesh->mutable_connect() = service.connect();
  }
  return fixed;
}

// A setting that changes in place still replaces a task whose own text uses its value.
void remove_in_place_settings(schema::Task& fixed) {
  std::string text;
  for (const job_settings::Setting* setting : job_settings::kAll) {
    if (setting->change != job_settings::Change::kInPlace || !fixed.meta().contains(setting->key)) continue;

    if (text.empty()) text = lower(fixed.SerializeAsString());
    if (!text.contains(std::string("nomad_meta_") + setting->key)) fixed.mutable_meta()->erase(setting->key);
  }
}

// The fixed part of a task, with the meta that it sees: job, group and task, the innermost winning.
schema::Task fixed_part(const schema::Job& job, const schema::TaskGroup& group, const schema::Task& task) {
  schema::Task fixed;
  fixed.set_driver(task.driver());
  fixed.set_user(task.user());
  *fixed.mutable_config() = task.config();
  if (task.has_image_pin()) fixed.mutable_image_pin()->set_digest(task.image_pin().digest());
  *fixed.mutable_env() = task.env();
  *fixed.mutable_artifacts() = task.artifacts();
  // Another commit with the same files changes only where they are downloaded from.
  for (schema::TaskArtifact& artifact : *fixed.mutable_artifacts()) {
    if (artifact.has_model_pin()) artifact.mutable_model_pin()->clear_commit();
  }
  if (task.has_vault()) *fixed.mutable_vault() = task.vault();
  if (task.has_consul()) *fixed.mutable_consul() = task.consul();
  *fixed.mutable_secrets() = task.secrets();
  *fixed.mutable_templates() = task.templates();
  if (task.has_csi_plugin_config()) *fixed.mutable_csi_plugin_config() = task.csi_plugin_config();
  *fixed.mutable_volume_mounts() = task.volume_mounts();
  if (task.has_resources()) *fixed.mutable_resources() = task.resources();
  fixed.mutable_resources()->clear_disk_mb();  // nothing reads it
  if (task.has_identity()) *fixed.mutable_identity() = task.identity();
  *fixed.mutable_identities() = task.identities();
  fixed.mutable_log_config()->set_disabled(task.log_config().disabled());
  fixed.mutable_restart_policy()->set_render_templates(task.restart_policy().render_templates());
  auto& meta = *fixed.mutable_meta();
  for (const auto* level : {&job.meta(), &group.meta(), &task.meta()}) {
    for (const auto& [key, value] : *level) meta[key] = value;
  }
  if (!meta.empty()) remove_in_place_settings(fixed);
  return fixed;
}

}  // namespace

bool spec_changed(const schema::Job& old_job, const schema::Job& new_job) {
  return !same(specification(old_job), specification(new_job));
}

const schema::TaskGroup* find_group(const schema::Job& job, std::string_view name) {
  for (const auto& group : job.task_groups()) {
    if (group.name() == name) return &group;
  }
  return nullptr;
}

UpdateKind update_kind(const schema::Job& old_job, const schema::Job& new_job, std::string_view group) {
  const schema::TaskGroup* old_group = find_group(old_job, group);
  const schema::TaskGroup* new_group = find_group(new_job, group);
  if (old_group == nullptr || new_group == nullptr) return UpdateKind::kDestructive;
  if (old_group->tasks_size() != new_group->tasks_size()) return UpdateKind::kDestructive;
  if (!same(fixed_part(*old_group), fixed_part(*new_group))) return UpdateKind::kDestructive;
  std::map<std::string_view, const schema::Task*> old_tasks;
  for (const auto& task : old_group->tasks()) old_tasks.emplace(task.name(), &task);
  for (const auto& task : new_group->tasks()) {
    const auto found = old_tasks.find(task.name());
    if (found == old_tasks.end()) return UpdateKind::kDestructive;
    if (!same(fixed_part(old_job, *old_group, *found->second), fixed_part(new_job, *new_group, task))) {
      return UpdateKind::kDestructive;
    }
  }
  if (!spec_changed(old_job, new_job)) return UpdateKind::kNone;
  const bool runs_again = runs_once(new_job, *new_group) && !is_one_off(*new_group) &&
                          spec_changed(as_deployed(old_job), as_deployed(new_job));
  return runs_again ? UpdateKind::kDestructive : UpdateKind::kInPlace;
}

}  // namespace steppe::model
