#include "agent/compose/recorded_options.h"

#include <algorithm>

#include "agent/compose/bind_places.h"
#include "agent/compose/service.h"
#include "agent/lib/content_names/content_names.h"
#include "agent/model/group_data.h"
#include "agent/model/groups/project_job.h"
#include "agent/model/groups/project_tree.h"
#include "agent/model/groups/service_state.h"
#include "agent/model/groups/together.h"
#include "agent/model/pinned_image.h"
#include "agent/model/settings/job_settings.h"
#include "agent/schema/homes.pb.h"
#include "agent/schema/job.pb.h"
#include "init/base/text.h"

namespace steppe::compose {
namespace {

void take_data(const std::string& project, const std::string& kind, const std::string& name, StorageOptions& storage) {
  // Some devices can be bound on a node that allows no host paths.
  const bool is_of_node = kind == model::kHostPath && (!name.starts_with("/dev/") || name == "/dev/shm");
  if (is_of_node && storage.host_paths == HostPaths::kUndecided) storage.host_paths = HostPaths::kNode;
  if (kind != model::kNamedVolume) return;

  const std::optional<std::string> folder = model::folder_of_volume(name);
  if (folder && folder->starts_with('/')) storage.host_paths = HostPaths::kNamespace;
  if (folder || name.starts_with(own_volume_name(project, ""))) storage.bind_volumes.insert(name);
}

void take_homes(const std::string& project, const schema::HomeListReply& homes, StorageOptions& storage) {
  for (const schema::Home& home : homes.homes()) {
    for (const schema::HomeCopy& copy : home.copies()) {
      for (const schema::HomeData& data : copy.data()) take_data(project, data.kind(), data.name(), storage);
    }
  }
}

// A bind is "SOURCE:TARGET", or that with ":OPTIONS".
bool binds_writable(const schema::Task& task, const std::string& source) {
  const auto binds = task.config().find("volumes");
  return binds != task.config().end() && std::ranges::any_of(binds->second.list().items(), [&](const auto& bind) {
           const std::vector<std::string_view> parts = split(bind.text(), ':');
           return parts[0] == source && (parts.size() < 3 || !std::ranges::contains(split(parts[2], ','), "ro"));
         });
}

void take_sent_files(const schema::Job& job, StorageOptions& storage) {
  storage.uploads = uploads_of(job);
  for (const model::MountedSeed& seed : model::seeds_of(job)) {
    if (const auto name = content::ArtifactName::parse(seed.source); name.ok())
      storage.seeds.insert({{seed.volume, seed.path}, {name->text()}});  // A record of `compose run` comes last.
  }
}

std::vector<std::string> traefik_labels_of(const schema::Task& task) {
  const auto found = task.config().find("labels");
  if (found == task.config().end()) return {};

  const schema::Value& labels = found->second.list().items().empty() ? found->second : found->second.list().items(0);
  std::vector<std::string> out;
  for (const auto& [key, value] : labels.object().fields()) {
    if (lower(key).starts_with("traefik.")) out.push_back(key + "=" + value.text());
  }
  return out;
}

DeployedLabels deployed_labels_of(const schema::Job& job) {
  DeployedLabels out;
  for (const schema::TaskGroup& group : job.task_groups()) {
    if (model::is_one_off(group)) continue;

    std::set<std::string> tags;
    for (const schema::Service& service : group.services()) tags.insert(service.tags().begin(), service.tags().end());
    const auto is_served = [&](const std::string& tag) { return tags.contains(tag) && lower(tag).contains(".rule="); };

    for (const schema::Task& task : group.tasks()) {
      if (is_traefik_image(model::image_of(task))) return {};  // It has served them.
      std::vector<std::string> labels = traefik_labels_of(task);
      if (std::ranges::any_of(labels, is_served)) out.routed_tasks.insert(task.name());
      else out.unserved[task.name()] = std::move(labels);
    }
  }
  return out;
}

}  // namespace

void take_recorded_options(const std::string& project, const schema::Job* job, const schema::HomeListReply& homes,
                           TranslateOptions& options) {
  StorageOptions& storage = options.storage;
  const bool has_record = job != nullptr && model::is_docker_project(*job);
  if (!has_record) take_homes(project, homes, storage);
  if (job == nullptr) return;

  options.deployed_labels = deployed_labels_of(*job);
  options.deployed_placement = {static_cast<int64_t>(model::instance_count(*job)), job->node_pool(),
                                job->type() == "system"};
  options.deployed_tasks = running_tasks_of(*job);
  take_sent_files(*job, storage);
  for (const std::string_view volume : job_settings::kBindVolumes.of(*job).list()) storage.bind_volumes.emplace(volume);
  if (job_settings::kHostPaths.of(*job).is_given)
    storage.host_paths = model::has_own_host_files(*job) ? HostPaths::kNamespace : HostPaths::kNode;
  if (has_record) return;

  for (const schema::TaskGroup& group : job->task_groups()) {
    for (const model::GroupData& data : model::group_data(group)) take_data(project, data.kind, data.name, storage);
  }
}

std::set<std::string> running_tasks_of(const schema::Job& job) {
  std::set<std::string> tasks;
  for (const schema::TaskGroup& group : job.task_groups()) {
    if (job.stop() || model::is_one_off(group) || model::is_stopped(group)) continue;
    for (const schema::Task& task : group.tasks()) tasks.insert(task.name());
  }
  return tasks;
}

std::map<UploadPlace, StorageOptions::Upload> uploads_of(const schema::Job& job) {
  std::map<UploadPlace, StorageOptions::Upload> uploads;
  for (const schema::TaskGroup& group : job.task_groups()) {
    for (const schema::Task& task : group.tasks()) {
      for (const schema::TaskArtifact& artifact : task.artifacts()) {
        const auto name = content::ArtifactName::parse(artifact.getter_source());
        if (!name.ok()) continue;

        const bool is_writable = !model::is_one_off(group) && binds_writable(task, artifact.relative_dest());
        uploads[{task.name(), artifact.relative_dest()}] = {name->text(), artifact.getter_mode() == "file",
                                                            is_writable};
      }
    }
  }
  return uploads;
}

}  // namespace steppe::compose
