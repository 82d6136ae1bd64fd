#include "drivers/isolate/volume_mounts.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <format>

#include "init/base/text.h"
#include "init/sys/kernel/beneath.h"
#include "init/sys/kernel/host_file.h"
#include "init/sys/kernel/mounts.h"

namespace steppe::isolate {
namespace {

Result<> adopt_if_unused(const drivers::Mount& mount, const Account& account) {
  STEPPE_TRY(const kernel::FileInfo info, kernel::stat_fd(mount.source, mount.destination));
  if (info.uid != 0 || info.type != kernel::FileType::kDirectory) return {};
  STEPPE_TRY(kernel::Fd directory, mount.source.duplicate());
  const auto entries = kernel::Beneath(std::move(directory), mount.destination).list("", 1);
  if (!entries.ok() || !entries->empty()) return {};
  if (::fchownat(mount.source.get(), "", account.uid, account.gid, AT_EMPTY_PATH) == 0) return {};
  return Error::from_errno(errno, std::format("give the volume at {} to the task's user", mount.destination));
}

// Whether mounts below it reach its other views (mount_namespaces(7)).
Result<bool> is_on_shared_mount(const kernel::Fd& fd) {
  struct statx about;
  if (::statx(fd.get(), "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, STATX_MNT_ID, &about) != 0)
    return Error::from_errno(errno, "find a volume's mount");
  STEPPE_TRY(const std::string text, kernel::read_host_file("/proc/self/mountinfo", Bytes::mib(64)));
  STEPPE_TRY(const std::vector<kernel::MountEntry> table, kernel::parse_mountinfo(text));
  for (const kernel::MountEntry& mount : table) {
    if (static_cast<uint64_t>(mount.id) == about.stx_mnt_id) return mount.shared;
  }
  return false;
}

}  // namespace

Result<> adopt_volumes(const std::vector<drivers::Mount>& mounts, const Account& account) {
  for (const drivers::Mount& mount : mounts) {
    if (mount.adopt && !mount.read_only && account.uid != 0) STEPPE_TRY_VOID(adopt_if_unused(mount, account));
  }
  return {};
}

Result<> check_propagation(const std::vector<drivers::Mount>& mounts, Privileged privileged) {
  using enum drivers::Mount::Propagation;
  for (const drivers::Mount& mount : mounts) {
    if (mount.propagation == kPrivate) continue;
    if (mount.propagation == kBoth && privileged == Privileged::kNo) {
      return {Code::kDenied,
              std::format("mounts below {} would reach the host (propagation_mode \"bidirectional\", or a "
                          "CSI node plugin): that needs a container with privileged = true",
                          mount.destination)};
    }
    STEPPE_TRY(const bool shared, is_on_shared_mount(mount.source));
    if (shared) continue;
    return {Code::kUnsupported, std::format("the volume at {} cannot propagate mounts: on the host, run `mount "
                                            "--make-shared` on the file system that holds it",
                                            mount.destination)};
  }
  return {};
}

}  // namespace steppe::isolate
