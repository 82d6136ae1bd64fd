#include "agent/client/homes/task_data.h"

#include <linux/magic.h>
#include <sys/stat.h>
#include <sys/vfs.h>

#include <algorithm>
#include <array>
#include <filesystem>

#include "agent/client/context/task_group.h"
#include "agent/client/homes/mounted_paths.h"
#include "agent/client/homes/path_content.h"
#include "agent/model/group_data.h"
#include "agent/model/groups/project_tree.h"
#include "agent/schema/node.pb.h"
#include "agent/volumes/access.h"
#include "agent/volumes/offers.h"
#include "drivers/api/container_config.h"
#include "init/sys/kernel/host_path.h"

namespace steppe::client {
namespace {

using drivers::ContainerMount;

constexpr std::array<uint32_t, 10> kSharedFileSystems{
    NFS_SUPER_MAGIC,  SMB_SUPER_MAGIC, CIFS_SUPER_MAGIC, SMB2_SUPER_MAGIC, CEPH_SUPER_MAGIC,
    FUSE_SUPER_MAGIC, V9FS_MAGIC,      AFS_SUPER_MAGIC,  AFS_FS_MAGIC,     OCFS2_SUPER_MAGIC};

std::string plain_path(const std::string& path) {
  std::string plain = std::filesystem::path(path).lexically_normal();
  if (plain.size() > 1 && plain.ends_with('/')) plain.pop_back();
  return plain;
}

bool holds_binds(std::string_view volume) { return volume.ends_with(model::tree_volume("")); }

TaskData data_at(const TaskInput& input, const model::GroupData& named, const std::string& path) {
  TaskData data{.writable = named.writable};
  data.place.set_kind(named.kind);
  data.place.set_name(named.name);
  data.place.set_path(plain_path(path));

  const schema::Job& job = input.alloc->job();
  const schema::TaskGroup& group = *group_of(*input.alloc);
  // The servers have what a project only reads of its binds.
  data.lasting = model::is_worth_keeping(job, group, named) && (named.writable || !holds_binds(named.name));
  data.of_instance = job.type() == "service" && input.task->lifecycle().hook() != "poststop" &&
                     (named.writable || named.sticky) && model::is_lasting(job, group, named);
  return data;
}

void add_host_volumes(const TaskInput& input, const DataRoots& roots, std::vector<TaskData>& all) {
  const auto& blocks = group_of(*input.alloc)->volumes();
  for (const schema::VolumeMount& mount : input.task->volume_mounts()) {
    const auto block = blocks.find(mount.volume());
    if (block == blocks.end() || block->second.type() == "csi") continue;
    const std::string source = volumes::source_of(block->second, input.alloc->name());
    const auto* offered = volumes::find_own_offer(*input.node, input.alloc->namespace_(), source);
    if (offered == nullptr) continue;

    const model::GroupData named{.kind = model::kHostVolume,
                                 .name = source,
                                 .target = mount.destination(),
                                 .writable = !block->second.read_only() && !mount.read_only(),
                                 .sticky = block->second.sticky()};
    if (!named.writable && !named.sticky && offered->id().empty()) continue;

    TaskData& data = all.emplace_back(data_at(input, named, offered->path()));
    data.place.set_volume_id(offered->id());

    std::string_view configured = data.place.path();
    if (configured.starts_with(roots.host_paths + "/")) configured.remove_prefix(roots.host_paths.size());
    if (offered->id().empty() && !named.sticky && model::is_transient_path(configured)) data.lasting = false;
  }
}

void add_container_mount(const TaskInput& input, const DataRoots& roots, const ContainerMount& mount,
                         std::vector<TaskData>& all) {
  if (mount.source.empty() || mount.type == ContainerMount::Type::kTmpfs) return;
  if (mount.read_only && (mount.type != ContainerMount::Type::kVolume || !mount.options.empty())) return;

  if (mount.type == ContainerMount::Type::kVolume) {
    // With options it is a mount of something else, which is local only if that is a bind.
    const auto option = [&](const char* key) { return mount.options.contains(key) ? mount.options.at(key) : ""; };
    if (!mount.options.empty() && !option("o").contains("bind")) return;
    const std::string own = roots.named_volumes + "/" + input.alloc->namespace_() + "/" + mount.source;
    all.push_back(data_at(input, {model::kNamedVolume, mount.source, mount.target, !mount.read_only},
                          mount.options.empty() ? own : roots.host_paths + option("device")));
    return;
  }

  const std::string path = plain_path(mount.source);
  const auto holds_it = [&](const std::string& tree) { return kernel::path_lies_in(path, tree); };
  const std::array<std::string, 4> no_data{input.directory->path(), "/dev", "/proc", "/sys"};
  if (!path.starts_with('/') || std::ranges::any_of(no_data, holds_it)) return;
  all.push_back(data_at(input, {model::kHostPath, mount.source, mount.target}, roots.host_paths + path));
}

// A path that the driver has yet to make will be on the file system of its nearest parent.
bool is_on_shared_file_system(std::filesystem::path path) {
  struct statfs found{};
  while (::statfs(path.c_str(), &found) != 0 && path.has_relative_path()) path = path.parent_path();
  return std::ranges::contains(kSharedFileSystems, static_cast<uint32_t>(found.f_type));
}

void probe_lasting(TaskData& data) {
  const std::string& path = data.place.path();
  data.probed = true;
  data.shared = is_on_shared_file_system(path);
  data.lasting = !data.shared;
  data.has_files = holds_files(path);

  struct stat found{};
  data.place.set_inode(::stat(path.c_str(), &found) == 0 ? found.st_ino : 0);
  data.place.set_held_files(data.has_files);
  data.place.set_mount_point(mount_point_of(path));
  data.place.set_file_system(data.shared ? "" : file_system_of(path));
  if (data.digested) data.place.set_digest(data.has_files && !data.shared ? content_digest(path) : "");
}

}  // namespace

std::vector<TaskData> task_data(const TaskInput& input, const DataRoots& roots) {
  std::vector<TaskData> all;
  add_host_volumes(input, roots, all);
  if (input.container) {
    for (const ContainerMount& mount : input.container->config->mounts) add_container_mount(input, roots, mount, all);
  }

  // The configuration of a recovered task has only the job's mounts.
  for (const auto& [path, name] : input.hook_env.image_volumes) {
    if (input.container && std::ranges::contains(input.container->config->mounts, name, &ContainerMount::source))
      continue;
    add_container_mount(input, roots, {.type = ContainerMount::Type::kVolume, .source = name, .target = path}, all);
  }
  return all;
}

std::vector<TaskData> probe_data(std::vector<TaskData> all) {
  std::vector<TaskData> probed;
  for (TaskData& data : all) {
    std::error_code failure;
    const std::filesystem::path real = std::filesystem::weakly_canonical(data.place.path(), failure);
    if (!failure) data.place.set_path(real.string());
    if (std::filesystem::is_other(data.place.path(), failure)) continue;

    if (data.lasting) probe_lasting(data);
    probed.push_back(std::move(data));
  }
  return probed;
}

bool paths_overlap(std::string_view a, std::string_view b) {
  return a == "/" || b == "/" || kernel::path_lies_in(a, b) || kernel::path_lies_in(b, a);
}

}  // namespace steppe::client
