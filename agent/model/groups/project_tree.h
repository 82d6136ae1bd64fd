#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace steppe::schema {
class Job;
}  // namespace steppe::schema

// The named volumes in which a Compose project's binds live (decision 0460). The names are on nodes' disks, so their rules
// must never change. No project has a dot in its name. Pure.
namespace steppe::model {

// Returns "PROJECT.files", which has the relative binds.
std::string tree_volume(std::string_view project);
bool is_tree_of(const schema::Job& job, std::string_view volume);

// Returns "folder.at.opt.app" for "/opt/app", and "folder.home.media" for "~/media".
std::string folder_volume(std::string_view path);
std::optional<std::string> folder_of_volume(std::string_view volume);

// Whether the node gives the job its own time zone files and Docker socket in place of the host's.
bool has_own_host_files(const schema::Job& job);
bool is_time_zone_file(std::string_view path);
// Takes a normal path.
bool is_daemon_socket(std::string_view path);

struct MountedSeed {
  std::string volume, path, source;
};
// One for each `seed` block of a mount.
std::vector<MountedSeed> seeds_of(const schema::Job& job);

}  // namespace steppe::model
