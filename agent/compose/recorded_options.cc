#include "agent/compose/recorded_options.h"

#include "agent/compose/bind_places.h"
#include "agent/lib/content_names/content_names.h"
#include "agent/model/group_data.h"
#include "agent/model/groups/project_tree.h"
#include "agent/model/settings/job_settings.h"
#include "agent/schema/homes.pb.h"
#include "agent/schema/job.pb.h"

namespace steppe::compose {
namespace {

// Returns whether only the second edition has such data.
bool take_data(const std::string& project, const std::string& kind, const std::string& name, StorageOptions& storage) {
  // Some devices can be bound on a node that allows no host paths.
  const bool is_of_node = kind == model::kHostPath && (!name.starts_with("/dev/") || name == "/dev/shm");
  if (is_of_node && storage.host_paths == HostPaths::kUndecided) storage.host_paths = HostPaths::kNode;
  if (kind != model::kNamedVolume) return false;

  const std::optional<std::string> folder = model::folder_of_volume(name);
  if (folder && folder->starts_with('/')) storage.host_paths = HostPaths::kNamespace;
  if (folder || name.starts_with(own_volume_name(project, ""))) storage.bind_volumes.insert(name);
  return folder || name == model::tree_volume(project);
}

void take_homes(const std::string& project, const schema::HomeListReply& homes, TranslateOptions& options) {
  if (!homes.homes().empty()) options.edition = kFirstEdition;
  for (const schema::Home& home : homes.homes()) {
    for (const schema::HomeCopy& copy : home.copies()) {
      for (const schema::HomeData& data : copy.data()) {
        if (take_data(project, data.kind(), data.name(), options.storage)) options.edition = kCurrentEdition;
      }
    }
  }
}

void take_sent_files(const schema::Job& job, StorageOptions& storage) {
  for (const schema::TaskGroup& group : job.task_groups()) {
    for (const schema::Task& task : group.tasks()) {
      for (const schema::TaskArtifact& artifact : task.artifacts()) {
        if (const auto name = content::ArtifactName::parse(artifact.getter_source()); name.ok())
          storage.uploads[{task.name(), artifact.relative_dest()}] = {name->text(), artifact.getter_mode() == "file"};
      }
    }
  }

  for (const model::MountedSeed& seed : model::seeds_of(job)) {
    if (const auto name = content::ArtifactName::parse(seed.source); name.ok())
      storage.seeds[{seed.volume, seed.path}] = {name->text()};
  }
}

}  // namespace

void take_recorded_options(const std::string& project, const schema::Job* job, const schema::HomeListReply& homes,
                           TranslateOptions& options) {
  const uint64_t edition = job == nullptr ? 1 : job_settings::kEdition.of(*job).number.value_or(1);
  if (edition == 1) take_homes(project, homes, options);
  if (job == nullptr) return;

  StorageOptions& storage = options.storage;
  options.edition = static_cast<int64_t>(edition);
  take_sent_files(*job, storage);
  for (const std::string_view volume : job_settings::kBindVolumes.of(*job).list()) storage.bind_volumes.emplace(volume);
  if (job_settings::kHostPaths.of(*job).is_given)
    storage.host_paths = model::has_own_host_files(*job) ? HostPaths::kNamespace : HostPaths::kNode;
  if (edition != 1) return;

  for (const schema::TaskGroup& group : job->task_groups()) {
    for (const model::GroupData& data : model::group_data(group)) take_data(project, data.kind, data.name, storage);
  }
}

}  // namespace steppe::compose
