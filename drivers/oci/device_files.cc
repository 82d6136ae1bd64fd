#include "drivers/oci/device_files.h"

#include <fcntl.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include <cerrno>
#include <format>

#include "drivers/api/device_host.h"
#include "drivers/oci/file_systems.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::oci {
namespace {

using kernel::FileType;

constexpr uint64_t kNoPrograms = MOUNT_ATTR_NOSUID | MOUNT_ATTR_NOEXEC;

bool is_device(FileType type) { return type == FileType::kCharDevice || type == FileType::kBlockDevice; }

// Devices that give away the machine. The numbers are those of the kernel's Documentation/admin-guide/devices.txt.
bool reaches_the_host(const kernel::Fd& node) {
  struct stat st;
  if (::fstat(node.get(), &st) != 0 || S_ISBLK(st.st_mode)) return true;
  const unsigned number = minor(st.st_rdev);
  switch (major(st.st_rdev)) {
    case 1: return number != 3 && number != 5 && (number < 7 || number > 9);  // but null, zero, full and the randoms
    case 4: return number < 64;                                               // consoles; serial ports follow them
    case 5: return number == 1;                                               // the console
    case 7:                                                                   // consoles' screens
    case 21:                                                                  // SCSI generic
    case 136:                                                                 // the host's terminals
    case 202: return true;                                                    // processor registers
    default: return false;
  }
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
      if (::mknodat(dev.fd(), path.c_str(), st.st_mode, st.st_rdev) != 0 ||
          ::fchownat(dev.fd(), path.c_str(), st.st_uid, st.st_gid, 0) != 0 ||
          ::fchmodat(dev.fd(), path.c_str(), st.st_mode & 0777, 0) != 0) {
        return Error::from_errno(errno, "make /dev/" + path);
      }
    }
  }
  return {};
}

// A read-only mount keeps the container from changing the host's node; the device can still be written to.
Result<> bind_device(const Start& start, MountTree& tree, const std::string& host_path, const std::string& target) {
  STEPPE_TRY(const kernel::Fd node, kernel::open_host(host_path, O_PATH));
  STEPPE_TRY(const kernel::FileInfo info, kernel::stat_fd(node, host_path));
  if (info.type == FileType::kDirectory && host_path.starts_with("/dev/")) {
    STEPPE_TRY(const kernel::Beneath directory, kernel::Beneath::at(host_path));
    STEPPE_TRY(const auto entries, directory.list("", 64));
    for (const auto& [name, type] : entries) {
      if (!is_device(type) && type != FileType::kDirectory) continue;
      STEPPE_TRY_VOID(
          bind_device(start, tree, std::format("{}/{}", host_path, name), std::format("{}/{}", target, name)));
    }
    return {};
  }
  if (!is_device(info.type)) return {Code::kInvalid, host_path + " is not a device"};
  if (reaches_the_host(node) && !start.options.allow_privileged) {
    return {Code::kDenied,
            host_path + ": disks, memory and consoles need allow_privileged = true in the node's plugin \"docker\""};
  }
  STEPPE_TRY(kernel::DetachedMount mount, make_bind(node, kNoPrograms | MOUNT_ATTR_RDONLY));
  return tree.attach(std::move(mount), target);
}

// A device that the node has given the task, as a node of its own that every user of the container can open. The
// host's is often for root alone. /dev is mounted nodev, so the node is made elsewhere and bound there.
Result<> add_granted_device(const Start& start, MountTree& tree, const drivers::DeviceNode& device, size_t number) {
  STEPPE_TRY(const kernel::Fd host, kernel::open_host(device.host_path, O_PATH));
  struct stat st;
  if (::fstat(host.get(), &st) != 0 || (!S_ISCHR(st.st_mode) && !S_ISBLK(st.st_mode)))
    return {Code::kInvalid, device.host_path + " is not a device"};
  STEPPE_TRY_VOID(start.scratch.make_directories("devices", 0700));
  const std::string path = std::format("devices/{}", number);
  const mode_t mode = (device.read ? 0444 : 0) | (device.write ? 0222 : 0);
  if (::mknodat(start.scratch.fd(), path.c_str(), st.st_mode & S_IFMT, st.st_rdev) != 0 ||
      ::fchmodat(start.scratch.fd(), path.c_str(), mode, 0) != 0) {
    return Error::from_errno(errno, "make " + device.task_path);
  }
  STEPPE_TRY(const kernel::Fd node, start.scratch.open(path, O_PATH));
  constexpr auto kOne = kernel::DetachedMount::Depth::kOne;
  STEPPE_TRY(kernel::DetachedMount mount, kernel::DetachedMount::clone(node.get(), device.task_path, kOne));
  STEPPE_TRY_VOID(mount.set_attributes(kNoPrograms | MOUNT_ATTR_RDONLY, MOUNT_ATTR_NODEV, kOne));
  return tree.attach(std::move(mount), device.task_path);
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

Result<> mount_devices(const Start& start, MountTree& tree) {
  const bool privileged = start.config.privileged;
  STEPPE_TRY(kernel::DetachedMount mount,
             make_file_system("tmpfs", {{"source", "tmpfs"}, {"mode", "755"}, {"size", "65536k"}},
                              MOUNT_ATTR_NOSUID | (privileged ? 0 : MOUNT_ATTR_NODEV)));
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
  STEPPE_TRY_VOID(tree.attach(std::move(mount), "/dev"));
  if (privileged) {
    STEPPE_TRY(const kernel::Beneath host, kernel::Beneath::at("/dev"));
    STEPPE_TRY_VOID(copy_host_devices(host, dev, ""));
  } else {
    for (const char* path : {"/dev/null", "/dev/zero", "/dev/full", "/dev/random", "/dev/urandom", "/dev/tty"}) {
      STEPPE_TRY_VOID(bind_device(start, tree, path, path));
    }
  }
  STEPPE_TRY_VOID(tree.mount_inside("devpts", "dev/pts", kNoPrograms, "source=devpts,ptmxmode=0666,mode=0620,gid=5"));
  STEPPE_TRY_VOID(tree.mount_inside("mqueue", "dev/mqueue", kNoPrograms | MOUNT_ATTR_NODEV, "source=mqueue"));
  STEPPE_TRY(kernel::DetachedMount shm, make_shared_memory(start.config));
  STEPPE_TRY_VOID(tree.attach(std::move(shm), "/dev/shm"));
  for (const auto& device : start.config.devices) {
    if (drivers::is_cdi_name(device.host_path)) continue;  // the client has resolved it
    STEPPE_TRY_VOID(bind_device(start, tree, device.host_path, device.container_path).wrap("devices"));
  }
  for (size_t i = 0; i < start.task.devices.size(); ++i) {
    STEPPE_TRY_VOID(add_granted_device(start, tree, start.task.devices[i], i).wrap("device"));
  }
  return {};
}

}  // namespace steppe::oci
