#include <fcntl.h>
#include <sched.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cerrno>
#include <set>

#include "init/base/concat.h"
#include "init/sys/kernel/host_file.h"
#include "init/sys/kernel/mounts.h"
#include "init/sys/kernel/own_thread.h"

namespace steppe::kernel {
namespace {

using Depth = DetachedMount::Depth;

// The same bits in MOUNT_ATTR_*, in MS_* and in what statvfs() tells.
constexpr uint64_t kFlags = MOUNT_ATTR_RDONLY | MOUNT_ATTR_NOSUID | MOUNT_ATTR_NODEV | MOUNT_ATTR_NOEXEC;
static_assert(kFlags == (MS_RDONLY | MS_NOSUID | MS_NODEV | MS_NOEXEC));
static_assert(kFlags == (ST_RDONLY | ST_NOSUID | 4 | 8));

struct Change {
  uint64_t set, clear;
  Depth depth;
};

Error failed(std::string_view call, std::string_view what) {
  return Error::from_errno(errno, concat({call, " ", what}));
}

// 0 or an errno.
int remount(const std::string& path, const Change& change) {
  struct statvfs now;
  if (::statvfs(path.c_str(), &now) != 0) return errno;
  const uint64_t flags = (now.f_flag & kFlags & ~change.clear) | change.set;
  if (::mount(nullptr, path.c_str(), nullptr, MS_REMOUNT | MS_BIND | flags, nullptr) != 0) return errno;
  return ::mount(nullptr, path.c_str(), nullptr, MS_PRIVATE, nullptr) == 0 ? 0 : errno;
}

// The mount on top at `place`, and all below it, in the thread's namespace.
Result<std::vector<std::string>> mounts_from(const std::string& place) {
  STEPPE_TRY(const std::string text, read_host_file("/proc/thread-self/mountinfo", Bytes::mib(16)));
  STEPPE_TRY(const std::vector<MountEntry> table, parse_mountinfo(text));
  std::set<int> ids;
  std::vector<std::string> out;
  for (const MountEntry& entry : table) {
    if (entry.target == place) {
      ids = {entry.id};  // the one before is below it
      out = {place};
    } else if (ids.contains(entry.parent)) {
      ids.insert(entry.id);
      out.push_back(entry.target);
    }
  }
  return out;
}

// On a thread of its own: working directory and namespace are nobody else's.
Result<> change_apart(Fd& mount, const Change& change) {
  struct stat st;
  if (::fstat(mount.get(), &st) != 0) return failed("stat", "a mount");
  if (::unshare(CLONE_FS) != 0) return failed("leave", "the working directory");
  if (S_ISDIR(st.st_mode) && change.depth == Depth::kOne) {
    if (::fchdir(mount.get()) != 0) return failed("enter", "a mount");
    const int error = remount(".", change);
    if (error == 0) return {};
    if (error != EINVAL)
      return Error::from_errno(error, "remount a mount");  // EINVAL: it has no place in this namespace
  }
  if (::unshare(CLONE_NEWNS) != 0) return failed("make", "a mount namespace");
  STEPPE_TRY_VOID(make_private());
  // Any that there is on every machine: only this thread sees it covered.
  const std::string place = S_ISDIR(st.st_mode) ? "/dev" : "/dev/null";
  if (::syscall(SYS_move_mount, mount.get(), "", AT_FDCWD, place.c_str(), MOVE_MOUNT_F_EMPTY_PATH) != 0)
    return failed("mount at", place);
  std::vector<std::string> paths{place};
  if (change.depth == Depth::kRecursive) {
    STEPPE_TRY(paths, mounts_from(place));
  }
  for (const std::string& path : paths) {
    if (const int error = remount(path, change); error != 0) return Error::from_errno(error, "remount " + path);
  }
  const unsigned flags = OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC | (change.depth == Depth::kRecursive ? AT_RECURSIVE : 0);
  Fd copy(static_cast<int>(::syscall(SYS_open_tree, AT_FDCWD, place.c_str(), flags)));
  if (!copy) return failed("copy the mount at", place);
  mount = std::move(copy);
  return {};
}

}  // namespace

Result<> set_attributes_by_remount(Fd& mount, uint64_t set, uint64_t clear, Depth depth) {
  return on_own_thread([&] { return change_apart(mount, {set, clear, depth}); });
}

Result<> DetachedMount::set_attributes(uint64_t set, uint64_t clear, Depth depth) {
  mount_attr attr = {};
  attr.attr_set = set;
  attr.attr_clr = clear;
  attr.propagation = MS_PRIVATE;
  const unsigned flags = AT_EMPTY_PATH | (depth == Depth::kRecursive ? AT_RECURSIVE : 0);
  if (::syscall(SYS_mount_setattr, fd_.get(), "", flags, &attr, sizeof attr) == 0) return {};
  if (errno == ENOSYS) return set_attributes_by_remount(fd_, set, clear, depth);
  return failed("set attributes of", "a mount");
}

}  // namespace steppe::kernel
