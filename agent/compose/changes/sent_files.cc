#include "agent/compose/changes/sent_files.h"

#include <algorithm>

#include "agent/compose/changes/services.h"
#include "agent/model/groups/project_job.h"
#include "agent/model/groups/project_tree.h"
#include "agent/model/groups/service_state.h"
#include "agent/model/settings/job_settings.h"
#include "agent/model/update_kind.h"

namespace steppe::compose {
namespace {

// It has the service's name if that is free, since nodes record the service as the user of a volume.
schema::TaskGroup record_of_files(const schema::Job& project, const schema::TaskGroup& container) {
  const std::string service(job_settings::kOneOff.of(container).text);
  const schema::TaskGroup* namesake = model::find_group(project, service);

  schema::TaskGroup group;
  group.set_name(namesake == nullptr || is_record_of_files(*namesake) ? service : service + "~run");
  group.set_count(0);
  (*group.mutable_meta())[job_settings::kOneOff.key] = service;
  group.add_networks()->set_mode("none");

  // An image with a digest is not looked up.
  const schema::Task& original = container.tasks(0);
  schema::Task& task = *group.add_tasks();
  task.set_name("~files");
  task.set_driver(original.driver());
  (*task.mutable_config())["image"].set_text("none@sha256:" + std::string(64, '0'));
  if (original.config().contains("mount")) (*task.mutable_config())["mount"] = original.config().at("mount");
  return group;
}

}  // namespace

std::optional<schema::Job> with_sent_files(const schema::Job& project, const schema::Job& one_off) {
  schema::Job out = one_off;
  if (project.id().empty()) {
    out.clear_task_groups();
    out.set_stop(true);
  } else {
    keep_job_settings(project, out);
    const auto is_recorded = [&](const auto& entry) {
      return project.meta().contains(entry.first) && project.meta().at(entry.first) == entry.second;
    };
    if (!has_new_seeds(project, one_off) && std::ranges::all_of(out.meta(), is_recorded)) return std::nullopt;

    const auto meta = out.meta();
    out = project;
    *out.mutable_meta() = meta;
  }

  schema::TaskGroup record = record_of_files(project, one_off.task_groups(0));
  remove_groups(out, [&](const schema::TaskGroup& group) { return group.name() == record.name(); });
  *out.add_task_groups() = std::move(record);
  return out;
}

bool is_record_of_files(const schema::TaskGroup& group) { return model::is_one_off(group) && group.count() == 0; }

bool is_needed_record(const schema::TaskGroup& group, const schema::Job& wanted) {
  if (!is_record_of_files(group)) return false;

  schema::Job alone;
  *alone.add_task_groups() = group;
  const std::vector<model::MountedSeed> others = model::seeds_of(wanted);
  return std::ranges::any_of(model::seeds_of(alone), [&](const model::MountedSeed& seed) {
    return std::ranges::none_of(others, [&](const model::MountedSeed& other) {
      return other.volume == seed.volume && other.path == seed.path;
    });
  });
}

bool has_new_seeds(const schema::Job& before, const schema::Job& after) {
  const std::vector<model::MountedSeed> old = model::seeds_of(before);
  return std::ranges::any_of(model::seeds_of(after), [&](const model::MountedSeed& seed) {
    return !std::ranges::contains(old, seed.source, &model::MountedSeed::source);
  });
}

void keep_job_settings(const schema::Job& running, schema::Job& job) {
  auto meta = running.meta();
  for (const char* key : {job_settings::kHostPaths.key, job_settings::kBindVolumes.key}) {
    if (model::is_docker_project(running) && job.meta().contains(key)) meta[key] = job.meta().at(key);
  }
  *job.mutable_meta() = std::move(meta);
  *job.mutable_constraints() = running.constraints();
}

}  // namespace steppe::compose
