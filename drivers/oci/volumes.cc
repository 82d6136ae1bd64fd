#include "drivers/oci/volumes.h"

#include <fcntl.h>
#include <linux/magic.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <format>
#include <mutex>

#include "drivers/oci/device_files.h"
#include "drivers/oci/file_systems.h"
#include "drivers/oci/root_view.h"
#include "init/base/or_default.h"
#include "init/base/text.h"
#include "init/sys/bulk/tree_sync.h"
#include "init/sys/kernel/host_file.h"
#include "init/sys/kernel/host_path.h"
#include "init/sys/kernel/mount_syntax/options.h"

namespace steppe::oci {
namespace {

using drivers::ContainerMount;
using kernel::Beneath;

std::string normal_path(const std::string& path) {
  std::string out = std::filesystem::path("/" + path).lexically_normal().string();
  while (out.size() > 1 && out.ends_with('/')) out.pop_back();
  return "/" + out.substr(std::min(out.find_first_not_of('/'), out.size()));
}

// What becomes of a source that is missing.
enum class IfMissing : uint8_t { kFail, kMakeDirectory, kTargetIsFile };

Error missing_file(const std::string& path) {
  return {Code::kNotFound,
          std::format("{} does not exist, and the image has a file at the target: create the file first, "
                      "for example with a template block",
                      path)};
}

Result<kernel::Fd> open_source(const Beneath& tree, const std::string& path, IfMissing missing) {
  auto found = tree.open(path, O_PATH);
  if (found.ok() || found.error().code() != Code::kNotFound) return found;
  if (missing == IfMissing::kTargetIsFile) return missing_file(std::format("{}/{}", tree.name(), path));
  STEPPE_TRY_VOID(tree.make_directories(path, 0755));
  return tree.open(path, O_PATH);
}

// On a machine without a data partition, what a job means to keep would be gone at the next start.
Result<> require_disk(const Beneath& tree) {
  struct statfs fs;
  if (::fstatfs(tree.fd(), &fs) != 0 || (fs.f_type != TMPFS_MAGIC && fs.f_type != RAMFS_MAGIC)) return {};
  return {Code::kUnsupported, std::format("{} is in memory, so the data would not survive a reboot: give the machine "
                                          "a data partition, or use a tmpfs mount",
                                          tree.name())};
}

// A host path on a node that maps them beneath host_path_root. Invalid: nothing needs mounting.
// Adds to `attributes` what its mount must have.
Result<kernel::Fd> open_mapped(const Start& start, const std::string& path, IfMissing missing, uint64_t& attributes) {
  if (kernel::path_lies_in(path, "/proc") || kernel::path_lies_in(path, "/sys") || kernel::path_lies_in(path, "/dev")) {
    if (start.options.allow_privileged) return kernel::open_host(path, O_PATH);
    return {Code::kDenied, "the kernel's own directories need allow_privileged = true in the node's plugin \"docker\""};
  }
  if (path == "/" || kernel::path_lies_in(path, "/run") || kernel::path_lies_in(path, "/var/run")) {
    return {Code::kUnsupported, "this machine has no host services, and keeps nothing there across a reboot"};
  }

  const kernel::HostPlace place = kernel::place_host_path(start.options.host_path_root, path, kernel::NamedBy::kJob);
  if (place.kind == kernel::HostPlace::Kind::kAbsent) return kernel::Fd();
  if (place.kind == kernel::HostPlace::Kind::kSystem) {
    attributes |= MOUNT_ATTR_RDONLY;
    return kernel::open_host(place.path, O_PATH);
  }

  std::error_code ignored;  // opening it says what is wrong
  std::filesystem::create_directories(start.options.host_path_root, ignored);
  STEPPE_TRY(const Beneath root, Beneath::at(start.options.host_path_root, Beneath::Links::kFollow));
  STEPPE_TRY_VOID(require_disk(root));
  return open_source(root, path.substr(1), missing);
}

Result<kernel::Fd> open_host_path(const Start& start, const std::string& path, IfMissing missing,
                                  uint64_t& attributes) {
  if (!start.options.allow_host_paths) {
    return {Code::kDenied,
            "paths outside the allocation are not allowed on this node (plugin \"docker\" { config { volumes { enabled "
            "= true } } } allows them)"};
  }
  // Nobody can make the directory beforehand on a machine, so it is made for `mount` blocks too.
  if (!start.options.host_path_root.empty()) return open_mapped(start, path, missing, attributes);
  std::error_code ignored;  // opening it says what is wrong
  const bool absent = !std::filesystem::exists(path, ignored);
  if (absent && missing == IfMissing::kTargetIsFile) return missing_file(path);
  if (absent && missing == IfMissing::kMakeDirectory) std::filesystem::create_directories(path, ignored);
  return kernel::open_host(path, O_PATH);
}

bool is_file_of_image(const MountTree& tree, const ContainerMount& mount) {
  const auto target = tree.resolve(mount.target, MountTree::Missing::kFail);
  return target.ok() && target->fd && or_default(kernel::stat_fd(target->fd, "")).type == kernel::FileType::kFile;
}

Result<kernel::Fd> open_bind_source(const Start& start, const ContainerMount& mount, const MountTree& tree,
                                    uint64_t& attributes) {
  const bool on_file = is_file_of_image(tree, mount);
  const IfMissing missing = on_file        ? IfMissing::kTargetIsFile
                            : mount.create ? IfMissing::kMakeDirectory
                                           : IfMissing::kFail;

  const std::string& task_dir = start.task.task_dir_path;
  const std::string alloc = normal_path(task_dir + "/..");
  const std::string path = normal_path(mount.source.starts_with('/') ? mount.source : task_dir + "/" + mount.source);
  if (!kernel::path_lies_in(path, alloc)) return open_host_path(start, path, missing, attributes);
  // Tasks can make links in there: none may lead out.
  STEPPE_TRY(const Beneath own, Beneath::at(alloc, Beneath::Links::kFollow));
  return open_source(own, path.substr(std::min(path.size(), alloc.size() + 1)), missing);
}

// The files enter the volume only when they are on the disk: after a power cut, empty ones would pass for its data.
// The volume's own directory stays, since another task may have it mounted.
Result<> fill_durably(const kernel::Fd& image, const Beneath& parent, const std::string& path) {
  const std::string staged = path.substr(0, path.rfind('/')) + "/.filling";
  STEPPE_TRY_VOID(parent.remove_tree(staged));
  STEPPE_TRY_VOID(parent.make_directories(staged, 0755));
  STEPPE_TRY(const kernel::Fd copy, parent.open(staged, O_RDONLY | O_DIRECTORY));
  STEPPE_TRY_VOID(copy_directory(image, copy));
  STEPPE_TRY(const auto entries, parent.list(staged));
  STEPPE_TRY(const Beneath filled, parent.sub(staged));
  if (!entries.empty()) STEPPE_TRY_VOID(bulk::sync_tree(filled));

  STEPPE_TRY(const kernel::FileInfo top, parent.stat(staged));
  STEPPE_TRY(const kernel::Fd volume, parent.open(path, O_RDONLY | O_DIRECTORY));
  if (::fchown(volume.get(), top.uid, top.gid) != 0 || ::fchmod(volume.get(), top.mode) != 0)
    return Error::from_errno(errno, "set the volume's owner");

  for (const kernel::DirectoryEntry& entry : entries)
    STEPPE_TRY_VOID(parent.move(staged + "/" + entry.name, parent, path + "/" + entry.name));
  return parent.remove_tree(staged);
}

// A missing source is made as a directory, as Docker does, so a mistyped one has no error of its own. An empty one is
// suspect if it is named like a file, lies where templates do, cannot be filled, or hides files of the image.
void warn_of_empty_source(const Start& start, const ContainerMount& mount, const kernel::Fd& source,
                          const MountTree& tree) {
  const auto is_empty = [](const kernel::Fd& place) {
    std::error_code failed;
    const std::string path = std::format("/proc/self/fd/{}", place.get());
    return std::filesystem::is_directory(path, failed) && std::filesystem::is_empty(path, failed);
  };
  if (!is_empty(source)) return;

  const auto target = tree.resolve(mount.target, MountTree::Missing::kFail);
  const bool hides_files = target.ok() && target->fd && !is_empty(target->fd);
  const bool is_for_templates = mount.source.starts_with("local/") || mount.source.starts_with("secrets/");
  if (!hides_files && !is_for_templates && !mount.read_only && !std::filesystem::path(mount.source).has_extension())
    return;

  start.warnings.push_back(std::format("the bind source {} did not exist or is empty, so {} is an empty directory",
                                       mount.source, mount.target));
}

// An empty volume gets what the image has at its target.
Result<kernel::Fd> open_volume(const Start& start, const ContainerMount& mount, const MountTree& tree, size_t number) {
  const bool named = !mount.source.empty();
  if (named && !start.options.host_path_root.empty()) STEPPE_TRY_VOID(require_disk(start.data_root));
  const Beneath& parent = named ? start.data_root : start.scratch;
  const std::string path = named ? std::format("volumes/{}/{}", start.task.container->space, mount.source)
                                 : std::format("volume-{}", number);
  static std::mutex filling;  // two tasks may start with the same new volume
  std::unique_lock lock(filling, std::defer_lock);
  if (named) lock.lock();
  STEPPE_TRY_VOID(parent.make_directories(path, 0755));
  const auto image = tree.resolve(mount.target, MountTree::Missing::kFail);
  if (!mount.subpath.empty()) {
    // Other tasks can make links in the volume, so none is followed.
    STEPPE_TRY(kernel::Fd top, parent.open_directory(path));
    const Beneath volume(std::move(top), mount.source, Beneath::Links::kRefuse);
    return open_source(volume, mount.subpath,
                       is_file_of_image(tree, mount) ? IfMissing::kTargetIsFile : IfMissing::kMakeDirectory);
  }

  const bool has_directory =
      image.ok() && image->fd && or_default(kernel::stat_fd(image->fd, "")).type == kernel::FileType::kDirectory;
  const auto entries = parent.list(path, 1);
  if (mount.no_copy || !has_directory || !entries.ok() || !entries->empty()) return parent.open_directory(path);
  STEPPE_TRY(kernel::Fd volume, parent.open_directory(path));
  const Result<> copied = named ? fill_durably(image->fd, parent, path) : copy_directory(image->fd, volume);
  if (copied.ok()) return volume;
  (void)parent.remove_tree(path);  // half a copy would pass for the volume's data next time
  return copied.error().wrap("fill the volume from the image");
}

// The volume driver `local` with options is mount(8): type, device and o.
Result<kernel::DetachedMount> mount_by_options(const Start& start, const ContainerMount& mount, uint64_t attributes) {
  const auto option = [&](const char* key) { return mount.options.contains(key) ? mount.options.at(key) : ""; };
  const auto [flags, rest] = kernel::sort_mount_options(
      option("o"), MS_NODEV, MS_BIND | MS_REC | MS_RDONLY | MS_NOATIME | MS_NOSUID | MS_NOEXEC);
  if ((flags & MS_RDONLY) != 0) attributes |= MOUNT_ATTR_RDONLY;
  if ((flags & MS_NOATIME) != 0) attributes |= MOUNT_ATTR_NOATIME;
  if ((flags & MS_NOSUID) != 0) attributes |= MOUNT_ATTR_NOSUID;
  if ((flags & MS_NOEXEC) != 0) attributes |= MOUNT_ATTR_NOEXEC;

  MountOptions options = {{"source", option("device")}};
  for (const std::string_view word : rest) {
    const size_t equals = std::min(word.find('='), word.size());
    options.emplace_back(word.substr(0, equals), word.substr(std::min(equals + 1, word.size())));
  }
  if ((flags & MS_BIND) == 0) return make_file_system(option("type"), options, attributes);
  STEPPE_TRY(const kernel::Fd source,
             open_host_path(start, normal_path(option("device")), IfMissing::kFail, attributes));
  if (!source) return kernel::DetachedMount();
  return make_bind(source, attributes & ~uint64_t{MOUNT_ATTR_NOATIME});
}

Result<kernel::DetachedMount> make_tmpfs(const Start& start, const ContainerMount& mount, const MountTree& tree) {
  const auto image = tree.resolve(mount.target, MountTree::Missing::kFail);
  const bool copies = mount.copy_up && image.ok() && image->fd &&
                      or_default(kernel::stat_fd(image->fd, "")).type == kernel::FileType::kDirectory;
  // The copy is charged to the agent's memory, so the task's limit must bound it here.
  const drivers::Resources& resources = start.task.resources;
  const Bytes limit =
      copies && !resources.memory_unlimited ? std::max(resources.memory, resources.memory_max) : Bytes{};
  const Bytes size = limit.count != 0 && (mount.size.count == 0 || mount.size > limit) ? limit : mount.size;

  MountOptions options = {{"source", "tmpfs"}, {"mode", std::format("{:o}", mount.mode.value_or(01777))}};
  if (size.count != 0) options.emplace_back("size", std::to_string(size.count));
  const uint64_t attributes = MOUNT_ATTR_NOSUID | MOUNT_ATTR_NODEV | (mount.executable ? 0 : MOUNT_ATTR_NOEXEC);
  STEPPE_TRY(kernel::DetachedMount made, make_file_system("tmpfs", options, attributes));

  if (copies) {
    STEPPE_TRY(const kernel::Fd top, open_in_mount(made, ".", O_PATH));
    STEPPE_TRY_VOID(copy_directory(image->fd, top).wrap("fill the tmpfs from the image"));
    if (mount.mode && ::fchmodat(top.get(), ".", *mount.mode, 0) != 0) return Error::from_errno(errno, "set its mode");
  }
  if (mount.read_only) STEPPE_TRY_VOID(made.set_attributes(MOUNT_ATTR_RDONLY, 0, kernel::DetachedMount::Depth::kOne));
  return made;
}

// A mount of the job, or a descriptor from the client.
struct Wanted {
  ContainerMount mount;
  const kernel::Fd* source = nullptr;
};

Result<kernel::DetachedMount> make_mount(const Start& start, const Wanted& wanted, const MountTree& tree, size_t number,
                                         std::vector<kernel::Fd>& to_own) {
  const ContainerMount& mount = wanted.mount;
  uint64_t attributes = start.nodev | (mount.read_only ? MOUNT_ATTR_RDONLY : 0);
  if (wanted.source != nullptr) return make_bind(*wanted.source, attributes, mount.propagation);
  if (mount.type == ContainerMount::Type::kTmpfs) {
    STEPPE_TRY(kernel::DetachedMount made, make_tmpfs(start, mount, tree));
    if (mount.chown) {
      STEPPE_TRY(to_own.emplace_back(), open_in_mount(made, ".", O_PATH));
    }
    return made;
  }
  if (!mount.options.empty()) return mount_by_options(start, mount, attributes);

  const bool bind = mount.type == ContainerMount::Type::kBind;
  if (bind) {
    STEPPE_TRY(kernel::DetachedMount device, mount_default_device(start, mount.source));
    if (device.valid()) return device;
  }

  STEPPE_TRY(const kernel::Fd source,
             bind ? open_bind_source(start, mount, tree, attributes) : open_volume(start, mount, tree, number));
  if (!source) return kernel::DetachedMount();
  if (bind) warn_of_empty_source(start, mount, source, tree);
  if (mount.chown) {
    STEPPE_TRY(to_own.emplace_back(), source.duplicate());
  }
  return make_bind(source, attributes, mount.propagation);
}

// Whether the mount is above the path, is writable, and outlasts the allocation.
bool keeps_files_at(const Start& start, const Wanted& one, const std::string& path) {
  const ContainerMount& mount = one.mount;
  if (mount.read_only || !kernel::path_lies_in(path, mount.target)) return false;
  if (mount.type == ContainerMount::Type::kVolume) return !mount.source.empty();

  const auto is_of_job = [&](const drivers::Mount& given) { return normal_path(given.destination) == mount.target; };
  const std::string allocation = std::filesystem::path(start.task.alloc_dir_path).parent_path();
  return std::ranges::any_of(start.task.mounts, is_of_job) ||
         (mount.source.starts_with('/') && !kernel::path_lies_in(normal_path(mount.source), allocation));
}

}  // namespace

Result<std::vector<kernel::Fd>> mount_volumes(const Start& start, MountTree& tree) {
  std::vector<Wanted> wanted = {{{.target = "/alloc"}, &start.task.alloc_dir},
                                {{.target = "/local"}, &start.task.local_dir},
                                {{.target = "/secrets"}, &start.task.secrets_dir}};
  for (const ContainerMount& mount : start.config.mounts) wanted.push_back({mount});
  for (const drivers::Mount& mount : start.task.mounts) {
    wanted.push_back({{.target = mount.destination, .read_only = mount.read_only}, &mount.source});
    using Propagation = drivers::Mount::Propagation;
    ContainerMount::Propagation& propagation = wanted.back().mount.propagation;
    if (mount.propagation == Propagation::kHostToTask) propagation = ContainerMount::Propagation::kSlave;
    if (mount.propagation == Propagation::kBoth) propagation = ContainerMount::Propagation::kShared;
  }
  for (Wanted& one : wanted) one.mount.target = normal_path(one.mount.target);

  const auto add_unless_mounted = [&](ContainerMount mount) {
    const auto same = [&](const Wanted& one) { return one.mount.target == mount.target; };
    if (mount.target != "/" && std::ranges::none_of(wanted, same)) wanted.push_back({std::move(mount)});
  };
  if (start.systemd) {
    for (const char* target : {"/run", "/run/lock", "/tmp", "/var/log/journal"}) {
      add_unless_mounted({.type = ContainerMount::Type::kTmpfs, .target = target, .copy_up = true, .executable = true});
    }
  }
  for (const std::string& path : start.task.container->process.volumes) {
    // Images with systemd declare this one so that the host's is bound there.
    if (start.systemd && normal_path(path) == "/sys/fs/cgroup") continue;
    // It would hide a part of the job's own mount, and be emptied whenever the task stops.
    if (std::ranges::any_of(wanted, [&](const Wanted& one) { return keeps_files_at(start, one, normal_path(path)); }))
      continue;
    add_unless_mounted({.type = ContainerMount::Type::kVolume, .target = normal_path(path)});
  }

  std::vector<kernel::Fd> to_own;
  std::ranges::stable_sort(wanted, {}, [](const Wanted& one) { return std::ranges::count(one.mount.target, '/'); });
  for (size_t i = 0; i < wanted.size(); ++i) {
    const ContainerMount& mount = wanted[i].mount;
    const std::string what =
        std::format("mount {} at {}", mount.source.empty() ? "a volume" : mount.source, mount.target);
    if (binds_node_view(start, mount)) {
      STEPPE_TRY_VOID(mount_node_view(start, mount, tree).wrap(what));
      continue;
    }

    STEPPE_TRY(kernel::DetachedMount made, make_mount(start, wanted[i], tree, i, to_own).wrap(what));
    if (made.valid()) STEPPE_TRY_VOID(tree.attach(std::move(made), mount.target));
    else
      start.warnings.push_back(std::format("{} is not mounted: this machine has no such file{}", mount.source,
                                           mount.source.contains("time") ? ", and its time is UTC" : ""));
  }
  return to_own;
}

}  // namespace steppe::oci
