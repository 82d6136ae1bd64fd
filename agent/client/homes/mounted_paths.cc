#include "agent/client/homes/mounted_paths.h"

#include <fcntl.h>
#include <linux/fs.h>
#include <linux/magic.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/vfs.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <span>

#include "init/base/bytes.h"
#include "init/sys/kernel/fd.h"

namespace steppe::client {

// Device numbers would miss a bind mount. STATX_ATTR_MOUNT_ROOT needs Linux 5.8 (statx(2)).
std::string mount_point_of(const std::string& path) {
  if (!path.starts_with('/')) return "";

  for (std::filesystem::path at = path; at.has_relative_path(); at = at.parent_path()) {
    struct statx found{};
    if (::statx(AT_FDCWD, at.c_str(), AT_SYMLINK_NOFOLLOW, STATX_TYPE, &found) != 0) {
      if (errno == ENOENT) continue;
      return "";
    }

    // A link may lead to a disk that is not mounted.
    if (S_ISLNK(found.stx_mode) || (found.stx_attributes_mask & STATX_ATTR_MOUNT_ROOT) == 0) return "";
    if ((found.stx_attributes & STATX_ATTR_MOUNT_ROOT) != 0) return at;
  }
  return "/";
}

std::string file_system_of(const std::string& path) {
  std::filesystem::path at = path;
  std::error_code failure;
  while (!std::filesystem::exists(at, failure) && at.has_relative_path()) at = at.parent_path();
  if (std::filesystem::is_other(at, failure)) return "";

  const kernel::Fd opened(::open(at.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY));
  struct statfs found{};
  if (!opened || ::fstatfs(opened.get(), &found) != 0) return "";
  const auto type = static_cast<uint32_t>(found.f_type);
  if (type != EXT4_SUPER_MAGIC && type != XFS_SUPER_MAGIC && type != BTRFS_SUPER_MAGIC) return "";

  fsuuid2 uuid{};
  if (::ioctl(opened.get(), FS_IOC_GETFSUUID, &uuid) != 0) return "";
  return hex(std::as_bytes(std::span(uuid.uuid).first(std::min<size_t>(uuid.len, sizeof uuid.uuid))));
}

bool is_deleted_from(const std::string& mount_point, const std::string& path) {
  std::error_code failure;
  if (mount_point.empty() || std::filesystem::exists(path, failure) || failure) return false;
  return mount_point_of(path) == mount_point;
}

}  // namespace steppe::client
