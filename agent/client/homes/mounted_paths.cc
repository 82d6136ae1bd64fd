#include "agent/client/homes/mounted_paths.h"

#include <fcntl.h>
#include <sys/stat.h>

#include <cerrno>
#include <filesystem>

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

bool is_deleted_from(const std::string& mount_point, const std::string& path) {
  std::error_code failure;
  if (mount_point.empty() || std::filesystem::exists(path, failure) || failure) return false;
  return mount_point_of(path) == mount_point;
}

}  // namespace steppe::client
