#include "agent/client/context/disk_probe.h"

#include <fcntl.h>
#include <linux/magic.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/sysmacros.h>
#include <sys/vfs.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <format>

#include "init/base/or_default.h"
#include "init/base/text.h"
#include "init/sys/kernel/beneath.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::client {
namespace {

using model::DiskFault;

Result<kernel::Fd> open_nearest_directory(std::filesystem::path path) {
  while (true) {
    Result<kernel::Fd> opened = kernel::open_host(path, O_RDONLY | O_DIRECTORY);
    if (opened.ok() || opened.error().code() != Code::kNotFound || !path.has_relative_path()) return opened;
    path = path.parent_path();
  }
}

std::optional<DiskFault> fault_in_mount_options(const kernel::Fd& directory) {
  struct stat status{};
  if (::fstat(directory.get(), &status) != 0) return disk_fault_of_errno(errno);

  const std::string device = std::format("{}:{}", major(status.st_dev), minor(status.st_dev));
  const std::vector<kernel::MountEntry> mounts = or_default(kernel::read_mountinfo());
  const auto mount = std::ranges::find(mounts, device, &kernel::MountEntry::device);
  return mount == mounts.end() ? std::nullopt : disk_fault_of_mount(*mount);
}

std::optional<DiskFault> fault_of_directory(const std::string& path, DiskProbe probe) {
  const Result<kernel::Fd> directory = open_nearest_directory(path);
  if (!directory.ok()) return disk_fault_of_errno(directory.error().sys_errno());

  // A file system that has shut down refuses this, though its directories may still be listed from the cache.
  if (::fgetxattr(directory->get(), "user.steppe", nullptr, 0) < 0 && errno == EIO) return DiskFault::kUnreadable;

  struct statvfs usage{};  // statfs(2) reaches a file server.
  if (::fstatvfs(directory->get(), &usage) != 0) return disk_fault_of_errno(errno);
  if ((usage.f_flag & ST_RDONLY) != 0) return DiskFault::kReadOnly;

  if (probe == DiskProbe::kQuiet) return fault_in_mount_options(*directory);
  return ::fsync(directory->get()) == 0 ? std::nullopt : disk_fault_of_errno(errno);
}

// Returns nothing in any doubt.
std::optional<bool> is_on_other_disk(const std::string& path, uint64_t state_device) {
  const Result<kernel::Fd> directory = open_nearest_directory(path);
  struct stat status{};
  struct statfs fs{};
  if (!directory.ok() || ::fstat(directory->get(), &status) != 0 || ::fstatfs(directory->get(), &fs) != 0)
    return std::nullopt;
  return status.st_dev != state_device && fs.f_type != TMPFS_MAGIC && fs.f_type != RAMFS_MAGIC;
}

}  // namespace

std::optional<DiskFault> disk_fault_of_errno(int number) {
  if (number == EROFS) return DiskFault::kReadOnly;
  if (number == EIO || number == EUCLEAN || number == EBADMSG || number == ENXIO || number == ENODEV)
    return DiskFault::kUnreadable;
  return std::nullopt;
}

std::optional<DiskFault> disk_fault_of_mount(const kernel::MountEntry& mount) {
  for (const std::string_view option : split(mount.super_options, ',')) {
    if (option == "shutdown") return DiskFault::kUnreadable;
    if (option == "emergency_ro") return DiskFault::kReadOnly;
  }
  return std::nullopt;
}

// fsync(2) reports a failed write of the past once, so only a fault that repeats counts.
std::optional<model::FailingDisk> probe_disk(const std::string& path, DiskProbe probe) {
  if (!fault_of_directory(path, probe)) return std::nullopt;
  const std::optional<DiskFault> fault = fault_of_directory(path, probe);
  if (!fault) return std::nullopt;

  const char* what = *fault == DiskFault::kReadOnly ? "has become read-only" : "answers with input/output errors";
  return model::FailingDisk{*fault, std::format("the disk of {} {}", path, what)};
}

std::optional<model::FailingDisk> find_missing_disk(const std::string& state_dir,
                                                    const std::vector<std::string>& directories) {
  const Result<kernel::Beneath> state = kernel::Beneath::at(state_dir);
  if (!state.ok()) return std::nullopt;
  const Result<kernel::FileInfo> own = state->stat(".");
  if (!own.ok()) return std::nullopt;

  const std::string known = state->read(kOtherDisksFile, Bytes::kib(64)).value_or("");
  std::string added;
  for (const std::string& path : directories) {
    const std::optional<bool> is_apart = is_on_other_disk(path, own->device);
    const bool was_apart = ("\n" + known).contains("\n" + path + "\n");
    if (is_apart == true && !was_apart) added += path + "\n";
    if (is_apart != false || !was_apart) continue;

    return model::FailingDisk{DiskFault::kMissing,
                              std::format("the disk that {} was on is not mounted (if that is intended, delete {}/{})",
                                          path, state_dir, kOtherDisksFile)};
  }

  // The next look tries again.
  if (!added.empty()) (void)state->write(kOtherDisksFile, as_bytes(known + added), 0600, kernel::Beneath::Sync::kYes);
  return std::nullopt;
}

}  // namespace steppe::client
