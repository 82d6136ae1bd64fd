#include "drivers/oci/root_view.h"

#include <fcntl.h>

#include <filesystem>
#include <format>

#include "drivers/oci/file_systems.h"
#include "init/base/or_default.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::oci {
namespace {

constexpr uint64_t kViewAttributes = MOUNT_ATTR_RDONLY | MOUNT_ATTR_NOSUID | MOUNT_ATTR_NODEV;

std::filesystem::path as_directory(const std::string& path) {
  return std::filesystem::path(path + "/").lexically_normal();
}

// The view's own top lies on the data disk, so an exporter reports that disk for "/".
Result<kernel::Fd> make_skeleton(const Start& start) {
  const std::string data = start.options.host_path_root.substr(1);
  for (const std::string& path :
       {std::string("proc"), std::string("sys"), std::string("usr"), std::string("etc"), data})
    STEPPE_TRY_VOID(start.scratch.make_directories("root-view/" + path, 0755));
  STEPPE_TRY(const kernel::Beneath top, start.scratch.sub("root-view"));

  for (const std::string name : {"etc/os-release", "etc/hostname", "etc/machine-id", "etc/passwd", "etc/group"}) {
    if (const auto text = kernel::read_host_file("/" + name); text.ok())
      STEPPE_TRY_VOID(top.write(name, as_bytes(*text), 0644));
  }

  // A host path is where a bind of it would be, unless the name is taken.
  (void)top.symlink("usr/lib", "lib");
  STEPPE_TRY(const kernel::Beneath paths, kernel::Beneath::at(start.options.host_path_root));
  for (const kernel::DirectoryEntry& entry : or_default(paths.list("")))
    (void)top.symlink(std::format("{}/{}", data, entry.name), entry.name);
  return top.open_directory("");
}

Result<> mount_root_view(const Start& start, const std::string& target, MountTree& tree) {
  std::error_code ignored;  // opening it says what is wrong
  std::filesystem::create_directories(start.options.host_path_root, ignored);
  STEPPE_TRY(const kernel::Fd skeleton, make_skeleton(start));
  STEPPE_TRY(kernel::DetachedMount top, make_bind(skeleton, kViewAttributes));
  STEPPE_TRY_VOID(tree.attach(std::move(top), target));

  for (const std::string& path : {std::string("/sys"), std::string("/usr"), start.options.host_path_root}) {
    STEPPE_TRY(const kernel::Fd source, kernel::open_host(path, O_PATH));
    STEPPE_TRY(kernel::DetachedMount part, make_bind(source, kViewAttributes));
    STEPPE_TRY_VOID(tree.attach(std::move(part), target + path));
  }

  // The host's /proc leads into every task's root. This one has other processes only with pid_mode = "host".
  STEPPE_TRY(const MountTree::Found place, tree.resolve(target, MountTree::Missing::kFail));
  return tree.mount_inside("proc", place.path + "/proc", kViewAttributes | MOUNT_ATTR_NOEXEC, "source=proc");
}

// Secrets are mounts of their own, and are left behind.
Result<> mount_allocations(const std::string& path, const std::string& target, MountTree& tree) {
  constexpr auto kOne = kernel::DetachedMount::Depth::kOne;
  STEPPE_TRY(const kernel::Fd source, kernel::open_host(path, O_PATH));
  STEPPE_TRY(kernel::DetachedMount mount, kernel::DetachedMount::clone(source.get(), path, kOne));
  STEPPE_TRY_VOID(mount.set_attributes(kViewAttributes, 0, kOne));
  return tree.attach(std::move(mount), target);
}

}  // namespace

bool binds_node_view(const Start& start, const drivers::ContainerMount& mount) {
  const drivers::ContainerOptions& options = start.options;
  if (options.host_path_root.empty() || !options.allow_host_paths) return false;
  if (mount.type != drivers::ContainerMount::Type::kBind || !mount.source.starts_with('/')) return false;

  const std::filesystem::path source = as_directory(mount.source);
  const bool allocations = source == as_directory(start.task.task_dir_path + "/../..");
  return !source.has_relative_path() || (allocations && mount.read_only && options.allow_privileged);
}

Result<> mount_node_view(const Start& start, const drivers::ContainerMount& mount, MountTree& tree) {
  if (!start.options.allow_privileged)
    return {Code::kDenied,
            "a view of the machine's root needs allow_privileged = true in the node's plugin \"docker\""};

  const std::filesystem::path source = as_directory(mount.source);
  if (source.has_relative_path()) return mount_allocations(source, mount.target, tree);

  if (!mount.read_only)
    start.warnings.push_back(std::format("{} is read-only, as the machine's root is", mount.target));
  return mount_root_view(start, mount.target, tree);
}

}  // namespace steppe::oci
