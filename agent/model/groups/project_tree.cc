#include "agent/model/groups/project_tree.h"

#include <cctype>
#include <format>

#include "agent/model/groups/one_off_job.h"
#include "agent/model/groups/project_job.h"
#include "agent/model/settings/job_settings.h"
#include "agent/schema/job.pb.h"
#include "init/base/bytes.h"

namespace steppe::model {
namespace {

using BlockFields = google::protobuf::Map<std::string, schema::Value>;

constexpr std::string_view kAbsoluteFolder = "folder.at", kHomeFolder = "folder.home";

// A job in JSON may have a single block where HCL gives a list.
std::vector<const BlockFields*> blocks_at(const BlockFields& fields, const char* key) {
  std::vector<const BlockFields*> blocks;
  const auto found = fields.find(key);
  if (found == fields.end()) return blocks;

  if (found->second.has_object()) blocks.push_back(&found->second.object().fields());
  for (const schema::Value& item : found->second.list().items()) blocks.push_back(&item.object().fields());
  return blocks;
}

std::string text_of_field(const BlockFields& fields, const char* key) {
  return fields.contains(key) ? fields.at(key).text() : "";
}

void add_seeds_of_mount(const BlockFields& mount, std::vector<MountedSeed>& seeds) {
  for (const BlockFields* options : blocks_at(mount, "volume_options")) {
    for (const BlockFields* seed : blocks_at(*options, "seed"))
      seeds.push_back({text_of_field(mount, "source"), text_of_field(*seed, "path"), text_of_field(*seed, "source")});
  }
}

}  // namespace

std::string tree_volume(std::string_view project) { return std::format("{}.files", project); }

bool is_tree_of(const schema::Job& job, std::string_view volume) {
  return is_docker_project(job) && volume == tree_volume(project_of(job));
}

std::string folder_volume(std::string_view path) {
  std::string name(path.starts_with('~') ? kHomeFolder : kAbsoluteFolder);
  for (const unsigned char c : path.substr(path.starts_with('~') ? 1 : 0)) {
    if (c == '/') name += '.';
    else if ((c < 128 && std::isalnum(c) != 0) || c == '-') name += static_cast<char>(c);
    else name += std::format("_{:02x}", c);
  }
  return name;
}

std::optional<std::string> folder_of_volume(std::string_view volume) {
  const bool is_at_home = volume.starts_with(kHomeFolder);
  std::string path = is_at_home ? "~" : "";
  for (size_t i = (is_at_home ? kHomeFolder : kAbsoluteFolder).size(); i < volume.size(); ++i) {
    if (volume[i] == '_') {
      path += unhex(volume.substr(i + 1, 2)).value_or(std::string());
      i += 2;
    } else {
      path += volume[i] == '.' ? '/' : volume[i];
    }
  }

  if (path.empty() || folder_volume(path) != volume) return std::nullopt;
  return path;
}

bool has_own_host_files(const schema::Job& job) { return job_settings::kHostPaths.of(job).word == "namespace"; }

bool is_time_zone_file(std::string_view path) {
  if (path.starts_with("/usr/share/zoneinfo/")) return !path.contains('.');
  return path == "/etc/localtime" || path == "/etc/timezone";
}

bool is_daemon_socket(std::string_view path) {
  if (!path.starts_with("/run/") && !path.starts_with("/var/run/")) return false;
  return path.ends_with("/docker.sock") || path.ends_with("/podman.sock");
}

std::vector<MountedSeed> seeds_of(const schema::Job& job) {
  std::vector<MountedSeed> seeds;
  for (const schema::TaskGroup& group : job.task_groups()) {
    for (const schema::Task& task : group.tasks()) {
      for (const char* key : {"mount", "mounts"}) {
        for (const BlockFields* mount : blocks_at(task.config(), key)) add_seeds_of_mount(*mount, seeds);
      }
    }
  }
  return seeds;
}

}  // namespace steppe::model
