#include "drivers/oci/device_files.h"

#include <fcntl.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <format>

#include "drivers/api/device_host.h"
#include "drivers/isolate/system_filter.h"
#include "drivers/oci/file_systems.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::oci {
namespace {

using kernel::FileType;

constexpr uint64_t kNoPrograms = MOUNT_ATTR_NOSUID | MOUNT_ATTR_NOEXEC;

bool is_device(FileType type) { return type == FileType::kCharDevice || type == FileType::kBlockDevice; }

struct HostDevice {
  std::string path;
  struct stat node = {};

  DeviceRule rule(bool read = true, bool write = true) const {
    return {S_ISBLK(node.st_mode) ? 'b' : 'c', static_cast<int>(major(node.st_rdev)),
            static_cast<int>(minor(node.st_rdev)), read, write};
  }
};

Result<HostDevice> find_device(const std::string& path) {
  HostDevice out{path};
  if (::stat(path.c_str(), &out.node) != 0) return Error::from_errno(errno, "open " + path);
  if (!S_ISCHR(out.node.st_mode) && !S_ISBLK(out.node.st_mode)) return {Code::kInvalid, path + " is not a device"};
  return out;
}

std::string subsystem_of(const DeviceRule& device) {
  std::error_code ignored;  // not every device is in sysfs
  const std::string link = std::format("/sys/dev/char/{}:{}/subsystem", device.major_number, device.minor_number);
  return std::filesystem::read_symlink(link, ignored).filename();
}

Result<> copy_node(const struct stat& node, const kernel::Beneath& directory, const std::string& path) {
  if (::mknodat(directory.fd(), path.c_str(), node.st_mode, node.st_rdev) != 0 ||
      ::fchownat(directory.fd(), path.c_str(), node.st_uid, node.st_gid, 0) != 0 ||
      ::fchmodat(directory.fd(), path.c_str(), node.st_mode & 0777, 0) != 0) {
    return Error::from_errno(errno, "make the device node " + path);
  }
  return {};
}

// A copy of the node as a mount of its own, which works also where the container's other mounts are nodev.
Result<kernel::DetachedMount> mount_node(const Start& start, const HostDevice& device, uint64_t attributes = 0) {
  const std::string name = std::format("device-{:x}-{:o}", device.node.st_rdev, device.node.st_mode);
  const Result<> copied = copy_node(device.node, start.scratch, name);
  if (!copied.ok() && copied.error().sys_errno() == EPERM) {
    // An agent in a user namespace can make no node. Read-only keeps the container from changing the host's.
    STEPPE_TRY(const kernel::Fd host, kernel::open_host(device.path, O_PATH));
    struct stat now;
    const bool same = ::fstat(host.get(), &now) == 0 && now.st_rdev == device.node.st_rdev &&
                      (now.st_mode & S_IFMT) == (device.node.st_mode & S_IFMT);
    if (same) return make_bind(host, kNoPrograms | MOUNT_ATTR_RDONLY);
  }
  if (!copied.ok() && copied.error().sys_errno() != EEXIST) return copied.error();

  constexpr auto kOne = kernel::DetachedMount::Depth::kOne;
  STEPPE_TRY(const kernel::Fd node, start.scratch.open(name, O_PATH));
  STEPPE_TRY(kernel::DetachedMount mount, kernel::DetachedMount::clone(node.get(), device.path, kOne));
  STEPPE_TRY_VOID(mount.set_attributes(kNoPrograms | attributes, MOUNT_ATTR_NODEV, kOne));
  return mount;
}

Result<> copy_host_devices(const kernel::Beneath& host, const kernel::Beneath& dev, const std::string& directory) {
  STEPPE_TRY(const auto entries, host.list(directory));
  for (const auto& [name, type] : entries) {
    const std::string path = directory.empty() ? name : std::format("{}/{}", directory, name);
    if (path == "pts" || path == "shm" || path == "mqueue" || path == "ptmx" || path == "console") continue;
    struct stat st;
    if (::fstatat(host.fd(), path.c_str(), &st, AT_SYMLINK_NOFOLLOW) != 0) continue;  // unplugged meanwhile
    if (S_ISDIR(st.st_mode)) {
      STEPPE_TRY_VOID(dev.make_directories(path, 0755));
      STEPPE_TRY_VOID(copy_host_devices(host, dev, path));
    } else if (S_ISCHR(st.st_mode) || S_ISBLK(st.st_mode)) {
      STEPPE_TRY_VOID(copy_node(st, dev, path));
    }
  }
  return {};
}

Result<> add_usual_devices(const Start& start, MountTree& tree, const kernel::Beneath& dev) {
  for (const std::string name : {"null", "zero", "full", "random", "urandom", "tty"}) {
    STEPPE_TRY(const HostDevice device, find_device("/dev/" + name));
    if (start.nodev == 0 && copy_node(device.node, dev, name).ok()) continue;

    STEPPE_TRY(kernel::DetachedMount mount, mount_node(start, device));
    STEPPE_TRY_VOID(tree.attach(std::move(mount), device.path));
  }
  return {};
}

// An entry of the task's `devices`: a node, or a directory of them.
Result<> add_configured_device(const Start& start, MountTree& tree, const drivers::ContainerConfig::Device& wanted,
                               std::vector<DeviceRule>& rules) {
  const std::string& path = wanted.host_path;
  if (std::error_code ignored; path.starts_with("/dev/") && std::filesystem::is_directory(path, ignored)) {
    STEPPE_TRY(const kernel::Beneath directory, kernel::Beneath::at(path));
    STEPPE_TRY(const auto entries, directory.list("", 64));
    for (const auto& [name, type] : entries) {
      if (!is_device(type) && type != FileType::kDirectory) continue;
      drivers::ContainerConfig::Device inner = wanted;
      inner.host_path += "/" + name;
      inner.container_path += "/" + name;
      STEPPE_TRY_VOID(add_configured_device(start, tree, inner, rules));
    }
    return {};
  }

  STEPPE_TRY(const HostDevice device, find_device(path));
  const DeviceRule rule = device.rule(wanted.read, wanted.write);
  if (!start.options.allow_privileged && gives_host_away(rule, subsystem_of(rule))) {
    return {
        Code::kDenied,
        path + ": disks, memory, consoles and the TPM need allow_privileged = true in the node's plugin \"docker\""};
  }
  if (start.nodev != 0 && rule != device.rule() && !std::ranges::contains(default_device_rules(), device.rule())) {
    return {Code::kUnsupported, path + ": this node has no cgroups to enforce permissions other than \"rw\""};
  }

  rules.push_back(rule);
  STEPPE_TRY(kernel::DetachedMount mount, mount_node(start, device));
  return tree.attach(std::move(mount), wanted.container_path);
}

// A device that the node has given the task. Every user of the container can open it; the host's node is often root's alone.
Result<DeviceRule> add_granted_device(const Start& start, MountTree& tree, const drivers::DeviceNode& granted) {
  STEPPE_TRY(HostDevice device, find_device(granted.host_path));
  device.node.st_mode = (device.node.st_mode & S_IFMT) | (granted.read ? 0444 : 0) | (granted.write ? 0222 : 0);

  // Without a device policy, only the mode restricts access.
  const bool sealed = start.nodev != 0 && !(granted.read && granted.write);
  STEPPE_TRY(kernel::DetachedMount mount, mount_node(start, device, sealed ? MOUNT_ATTR_RDONLY : 0));
  STEPPE_TRY_VOID(tree.attach(std::move(mount), granted.task_path));
  return device.rule(granted.read, granted.write);
}

Result<kernel::DetachedMount> make_shared_memory(const drivers::ContainerConfig& config) {
  if (config.host_ipc) {
    STEPPE_TRY(const kernel::Fd host, kernel::open_host("/dev/shm", O_PATH));
    return make_bind(host, kNoPrograms | MOUNT_ATTR_NODEV);
  }
  return make_file_system("tmpfs",
                          {{"source", "shm"}, {"mode", "1777"}, {"size", std::to_string(config.shm_size.count)}},
                          kNoPrograms | MOUNT_ATTR_NODEV);
}

}  // namespace

Result<std::vector<DeviceRule>> mount_devices(const Start& start, MountTree& tree) {
  const bool privileged = start.config.privileged;
  STEPPE_TRY(kernel::DetachedMount mount,
             make_file_system("tmpfs", {{"source", "tmpfs"}, {"mode", "755"}, {"size", "65536k"}},
                              MOUNT_ATTR_NOSUID | start.nodev));
  const kernel::Beneath dev(kernel::Fd(::openat(mount.fd(), ".", O_PATH | O_CLOEXEC)), "/dev");
  using Link = std::pair<const char*, const char*>;
  for (const auto& [name, target] : {Link{"fd", "/proc/self/fd"},
                                     {"stdin", "/proc/self/fd/0"},
                                     {"stdout", "/proc/self/fd/1"},
                                     {"stderr", "/proc/self/fd/2"},
                                     {"ptmx", "pts/ptmx"},
                                     {"core", "/proc/kcore"}}) {
    STEPPE_TRY_VOID(dev.symlink(target, name));
  }
  if (start.config.tty) STEPPE_TRY_VOID(dev.symlink("pts/0", "console"));
  STEPPE_TRY_VOID(tree.attach(std::move(mount), "/dev"));

  if (privileged) {
    STEPPE_TRY(const kernel::Beneath host, kernel::Beneath::at("/dev"));
    STEPPE_TRY_VOID(copy_host_devices(host, dev, ""));
  } else {
    STEPPE_TRY_VOID(add_usual_devices(start, tree, dev));
  }

  STEPPE_TRY_VOID(tree.mount_inside("mqueue", "dev/mqueue", kNoPrograms | MOUNT_ATTR_NODEV, "source=mqueue"));
  STEPPE_TRY(kernel::DetachedMount shm, make_shared_memory(start.config));
  STEPPE_TRY_VOID(tree.attach(std::move(shm), "/dev/shm"));

  std::vector<DeviceRule> rules;
  for (const auto& device : start.config.devices) {
    if (drivers::is_cdi_name(device.host_path)) continue;  // the client has resolved it
    STEPPE_TRY_VOID(add_configured_device(start, tree, device, rules).wrap("devices"));
  }
  for (const drivers::DeviceNode& device : start.task.devices) {
    STEPPE_TRY(rules.emplace_back(), add_granted_device(start, tree, device).wrap("device"));
  }
  return rules;
}

Result<> provide_tunnel(const Start& start, MountTree& tree, isolate::PlanBuilder& plan) {
  const Result<HostDevice> tunnel = find_device("/dev/net/tun");
  if (!tunnel.ok() || tree.resolve(tunnel->path, MountTree::Missing::kFail).ok()) return {};

  STEPPE_TRY(kernel::DetachedMount mount, mount_node(start, *tunnel));
  STEPPE_TRY_VOID(tree.attach(std::move(mount), tunnel->path));

  // An entry script's mknod would now fail with EEXIST.
  STEPPE_TRY(const auto filter, isolate::build_provided_node_filter(static_cast<uint32_t>(tunnel->node.st_rdev)));
  const uint32_t program = plan.array(std::as_bytes(std::span(filter)));
  isolate::Step& load = plan.step(isolate::Op::kSeccomp, "load the filter for /dev/net/tun");
  load.a = filter.size();
  load.b = program;
  return {};
}

Result<kernel::DetachedMount> mount_default_device(const Start& start, const std::string& host_path) {
  // A multiplexer works only beside its own devpts.
  if (!host_path.starts_with("/dev/") || host_path.ends_with("/ptmx")) return kernel::DetachedMount();

  const Result<HostDevice> device = find_device(host_path);
  if (!device.ok() || !std::ranges::contains(default_device_rules(), device->rule())) return kernel::DetachedMount();
  return mount_node(start, *device);
}

}  // namespace steppe::oci
