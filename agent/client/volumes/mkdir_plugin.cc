#include "agent/client/volumes/mkdir_plugin.h"

#include <fcntl.h>
#include <linux/loop.h>
#include <linux/magic.h>
#include <sys/ioctl.h>
#include <sys/mount.h>
#include <sys/vfs.h>
#include <unistd.h>

#include <cerrno>
#include <charconv>
#include <format>
#include <utility>

#include "agent/client/volumes/host_tools.h"
#include "init/io/path_file.h"
#include "init/sys/kernel/file_access.h"
#include "init/sys/kernel/file_system.h"
#include "init/sys/kernel/host_file.h"
#include "init/sys/kernel/mounts.h"

namespace steppe::client {
namespace {

constexpr int64_t kVolumeBlock = 4096;
constexpr int64_t kSmallestVolume = 8 << 20;  // below it, mke2fs leaves the journal out
constexpr int kLoopTries = 16;

struct Ownership {
  std::optional<uint32_t> mode, uid, gid;
};

Result<Ownership> ownership_of(const schema::HostVolume& volume) {
  Ownership out;
  for (const auto& [key, text] : volume.parameters()) {
    std::optional<uint32_t>* into = key == "mode"  ? &out.mode
                                    : key == "uid" ? &out.uid
                                    : key == "gid" ? &out.gid
                                                   : nullptr;
    if (into == nullptr)
      return {Code::kInvalid, std::format("plugin mkdir has no parameter \"{}\": expected mode, uid or gid", key)};
    uint32_t value = 0;
    const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value, key == "mode" ? 8 : 10);
    if (error != std::errc() || end != text.data() + text.size() || value > (key == "mode" ? 07777U : INT32_MAX)) {
      return {Code::kInvalid, std::format("parameter {} = \"{}\": expected {}", key, text,
                                          key == "mode" ? "octal permissions such as \"0770\"" : "a number")};
    }
    *into = value;
  }
  return out;
}

// 0: the volume has no size of its own.
Result<int64_t> size_wanted(const schema::HostVolume& volume) {
  const int64_t least = volume.requested_capacity_min_bytes(), most = volume.requested_capacity_max_bytes();
  if (least == 0 && most == 0) return int64_t{0};
  if (std::max(least, most) > int64_t{1} << 60) return {Code::kInvalid, "the capacity is too large"};
  int64_t size = (std::max(least, kSmallestVolume) + kVolumeBlock - 1) / kVolumeBlock * kVolumeBlock;
  if (most != 0 && (least == 0 || size > most)) size = most / kVolumeBlock * kVolumeBlock;
  if (size < kSmallestVolume) return {Code::kInvalid, "plugin mkdir makes no volume with a capacity_max below 8 MiB"};
  return size;
}

// Reserves the file's blocks, and leaves what the node needs for itself (runs_short()).
Result<> reserve(const kernel::Beneath& tree, const std::string& name, int64_t size) {
  STEPPE_TRY(const kernel::Fd file, tree.open(name, O_RDWR | O_CREAT, 0600));
  STEPPE_TRY(const kernel::FileInfo info, kernel::stat_fd(file, name));
  STEPPE_TRY(const kernel::FileSystemUsage disk, kernel::file_system_usage(file));
  const uint64_t spare = std::min(disk.total / 20, Bytes::gib(1).count);
  const uint64_t room = info.disk.count + disk.available - std::min(spare, disk.available);
  if (std::cmp_greater(size, room)) {
    return {Code::kExhausted,
            std::format("{} has room for {} MiB, and the volume needs {} MiB", tree.name(), room >> 20, size >> 20)};
  }
  if (::fallocate(file.get(), 0, 0, size) != 0 || ::fsync(file.get()) != 0)
    return Error::from_errno(errno, std::format("reserve {} MiB in {}", size >> 20, tree.name()));
  return {};
}

struct Loop {
  kernel::Fd fd;
  std::string path;
};

// The device that the image is on already. Tasks may still have it mounted where this agent does not see it, and two
// devices on one image would destroy the file system.
Result<Loop> find_loop(const kernel::Fd& image) {
  STEPPE_TRY(const kernel::FileInfo info, kernel::stat_fd(image, "the volume's image"));
  STEPPE_TRY(const std::vector<std::string> names, io::list_path("/sys/block"));
  for (const std::string& name : names) {
    if (!name.starts_with("loop") || io::kind_of_path("/sys/block/" + name + "/loop") == io::PathKind::kMissing)
      continue;
    STEPPE_TRY(kernel::Fd device, kernel::open_host("/dev/" + name, O_RDONLY));
    loop_info64 status{};
    if (::ioctl(device.get(), LOOP_GET_STATUS64, &status) == 0 && status.lo_inode == info.inode &&
        status.lo_device == info.device)
      return Loop{std::move(device), "/dev/" + name};
  }
  return Loop();
}

Result<Loop> loop_for(const kernel::Beneath& tree, const std::string& name) {
  STEPPE_TRY(const kernel::Fd image, tree.open(name, O_RDWR));
  STEPPE_TRY(Loop loop, find_loop(image));
  if (loop.fd) return loop;
  STEPPE_TRY(const kernel::Fd control,
             kernel::open_host("/dev/loop-control", O_RDWR).wrap("a volume with a capacity needs loop devices"));
  for (int i = 0; i < kLoopTries; ++i) {  // another process may take the free one
    const int number = ::ioctl(control.get(), LOOP_CTL_GET_FREE);
    if (number < 0) return Error::from_errno(errno, "find a free loop device");
    loop.path = std::format("/dev/loop{}", number);
    STEPPE_TRY(loop.fd, kernel::open_host(loop.path, O_RDWR));
    loop_config config{.fd = static_cast<uint32_t>(image.get()), .block_size = kVolumeBlock};
    config.info.lo_flags = LO_FLAGS_AUTOCLEAR | LO_FLAGS_DIRECT_IO;
    if (::ioctl(loop.fd.get(), LOOP_CONFIGURE, &config) == 0) {
      // A kernel without CONFIG_BLK_DEV_WRITE_MOUNTED, as a machine's is, mounts no device that is open for writing.
      STEPPE_TRY(loop.fd, kernel::open_host(loop.path, O_RDONLY));
      return loop;
    }
    if (errno != EBUSY) return Error::from_errno(errno, "put the volume on " + loop.path);
  }
  return {Code::kUnavailable, "other processes took every loop device"};
}

Result<> mount_volume_image(const kernel::Beneath& tree, const std::string& id) {
  if (is_mount_point(tree, id)) return {};
  STEPPE_TRY(const Loop loop, loop_for(tree, id + ".img"));
  STEPPE_TRY_VOID(tree.make_directories(id, 0700));
  // The image reads as zeros. Zeroing inode tables would punch holes in it, and give the reserved blocks away.
  STEPPE_TRY(const auto mount, kernel::DetachedMount::make(
                                   "ext4", {{"source", loop.path}, {"noinit_itable", ""}, {"errors", "remount-ro"}},
                                   MOUNT_ATTR_NOSUID | MOUNT_ATTR_NODEV));
  return mount.attach(tree.fd(), id);
}

Result<> grow_volume_image(const kernel::Beneath& tree, const std::string& id, int64_t size) {
  STEPPE_TRY(const kernel::Fd image, tree.open(id + ".img", O_RDWR));
  STEPPE_TRY(const kernel::FileInfo before, kernel::stat_fd(image, id));
  // Asks for the size that it has: where the kernel refuses that, nothing is reserved in vain.
  if (Result<> may = kernel::grow_ext4(tree.name() + "/" + id, before.size); !may.ok())
    return std::move(may).wrap("grow the volume (the agent needs CAP_SYS_RESOURCE)");
  STEPPE_TRY_VOID(reserve(tree, id + ".img", size));
  STEPPE_TRY(const Loop loop, loop_for(tree, id + ".img"));
  if (::ioctl(loop.fd.get(), LOOP_SET_CAPACITY, 0) != 0) return Error::from_errno(errno, "grow " + loop.path);
  return kernel::grow_ext4(tree.name() + "/" + id, Bytes(static_cast<uint64_t>(size)));
}

Result<> make_data_directory(const kernel::Beneath& tree, const std::string& path, const Ownership& wanted) {
  STEPPE_TRY_VOID(tree.make_directories(path, 0755));
  STEPPE_TRY(const kernel::FileInfo info, tree.stat(path));
  STEPPE_TRY_VOID(tree.change_owner(path, wanted.uid.value_or(info.uid), wanted.gid.value_or(info.gid)));
  STEPPE_TRY_VOID(kernel::change_mode(tree, path, wanted.mode.value_or(info.mode)));
  for (const std::string& made : {path, std::string(".")}) {
    STEPPE_TRY(const kernel::Fd directory, tree.open(made, O_RDONLY | O_DIRECTORY));
    if (::fsync(directory.get()) != 0) return Error::from_errno(errno, "sync the volume's directory");
  }
  return {};
}

// What a creation has found, and what it is to make. A copy, since the directory may be on a share that hangs.
struct Creation {
  std::string directory;
  schema::HostVolume volume;
  Ownership ownership;
  int64_t size = 0;
  bool has_image = false;

  std::string image() const { return volume.id() + ".img"; }
  std::string draft() const { return volume.id() + ".new"; }
  bool needs_image() const { return !has_image && size != 0; }
};

Result<Creation> begin_creation(Creation plan) {
  STEPPE_TRY(const kernel::Beneath tree, open_on_disk(plan.directory));
  const schema::HostVolume& volume = plan.volume;
  plan.has_image = tree.stat(plan.image()).ok();
  if (plan.needs_image() && tree.stat(volume.id()).ok() && volume.capacity_bytes() == 0)
    return Error(Code::kInvalid, "a volume that was made without a capacity cannot get one: make another");
  if (!volume.host_path().empty() && !tree.stat(volume.capacity_bytes() != 0 ? plan.image() : volume.id()).ok())
    return Error(Code::kNotFound, std::format("the volume's data is gone from {}: delete the volume", plan.directory));

  if (plan.needs_image()) STEPPE_TRY_VOID(reserve(tree, plan.draft(), plan.size));
  return plan;
}

Result<schema::HostVolume> finish_creation(const Creation& plan) {
  STEPPE_TRY(const kernel::Beneath tree, kernel::Beneath::at(plan.directory));
  schema::HostVolume volume = plan.volume;
  const std::string& id = plan.volume.id();
  if (plan.needs_image()) {
    STEPPE_TRY_VOID(reserve(tree, plan.draft(), plan.size));  // mke2fs zeroes by punching holes
    STEPPE_TRY_VOID(tree.move(plan.draft(), tree, plan.image()));
  }

  const bool sized = plan.has_image || plan.size != 0;
  if (sized) STEPPE_TRY_VOID(mount_volume_image(tree, id));
  if (plan.has_image && volume.capacity_bytes() == 0) {  // an earlier attempt made it, and its answer was lost
    STEPPE_TRY(const kernel::FileInfo made, tree.stat(plan.image()));
    volume.set_capacity_bytes(static_cast<int64_t>(made.size.count));
  }
  if (plan.has_image && plan.size > volume.capacity_bytes()) STEPPE_TRY_VOID(grow_volume_image(tree, id, plan.size));

  STEPPE_TRY_VOID(make_data_directory(tree, sized ? id + "/data" : id, plan.ownership));
  volume.set_host_path(std::format("{}/{}{}", plan.directory, id, sized ? "/data" : ""));
  volume.set_capacity_bytes(std::max(plan.size, volume.capacity_bytes()));
  return volume;
}

}  // namespace

Result<kernel::Beneath> open_on_disk(const std::string& directory) {
  STEPPE_TRY(kernel::Beneath tree, private_directory(directory));
  struct statfs fs;
  // A development agent's directory is gone at its end anyway.
  if (::fstatfs(tree.fd(), &fs) != 0 || (fs.f_type != TMPFS_MAGIC && fs.f_type != RAMFS_MAGIC) ||
      directory.starts_with("/tmp/"))
    return tree;
  return {Code::kUnsupported, std::format("{} is in memory, so the volume would not survive a reboot: give the machine "
                                          "a data partition, or set client.host_volumes_dir",
                                          directory)};
}

io::Task<Result<>> mkdir_create(io::Loop& loop, std::string directory, schema::HostVolume& volume,
                                std::stop_token stop) {
  Creation plan{std::move(directory), volume};
  STEPPE_CO_TRY(plan.ownership, ownership_of(volume));
  STEPPE_CO_TRY(plan.size, size_wanted(volume));
  STEPPE_CO_TRY(plan, co_await on_volume_disk(loop, [plan] { return begin_creation(plan); }, stop));

  if (plan.needs_image()) {
    std::vector<std::string> options{"-F", "-E", "nodiscard,lazy_itable_init=1,lazy_journal_init=1"};
    STEPPE_CO_TRY_VOID(co_await make_ext4(loop, plan.directory + "/" + plan.draft(), std::move(options), stop));
  }

  STEPPE_CO_TRY(volume, co_await on_volume_disk(loop, [plan] { return finish_creation(plan); }, stop));
  co_return Result<>();
}

Result<> mkdir_restore(const std::string& directory, const schema::HostVolume& volume) {
  if (volume.capacity_bytes() == 0) return {};
  STEPPE_TRY(const kernel::Beneath tree, kernel::Beneath::at(directory));
  return mount_volume_image(tree, volume.id());
}

Result<> mkdir_delete(const std::string& directory, const std::string& id) {
  if (io::kind_of_path(directory) == io::PathKind::kMissing) return {};
  STEPPE_TRY(const kernel::Beneath tree, kernel::Beneath::at(directory));
  if (is_mount_point(tree, id) && ::umount2((directory + "/" + id).c_str(), UMOUNT_NOFOLLOW) != 0)
    return Error::from_errno(errno, "unmount the volume");
  for (const char* end : {".img", ".new", ""}) STEPPE_TRY_VOID(tree.remove_tree(id + end));
  return {};
}

bool mkdir_lets_adopt(const schema::HostVolume& volume) {
  return volume.plugin_id() == "mkdir" && !volume.parameters().contains("uid") && !volume.parameters().contains("gid");
}

}  // namespace steppe::client
