#include "init/sys/kernel/mounts.h"

#include <fcntl.h>
#include <linux/openat2.h>
#include <sys/mount.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cerrno>

#include "init/base/concat.h"
#include "init/base/text.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::kernel {
namespace {

Error failed(std::string_view call, std::string_view what) { return Error::from_errno(errno, concat({call, " ", what})); }

}  // namespace

Result<DetachedMount> DetachedMount::clone(int source, std::string_view name, Depth depth) {
  unsigned flags = OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC | AT_EMPTY_PATH | (depth == Depth::kRecursive ? AT_RECURSIVE : 0);
  long fd = ::syscall(SYS_open_tree, source, "", flags);
  if (fd < 0) return failed("clone the mount of", name);
  return DetachedMount(Fd(static_cast<int>(fd)));
}

Result<DetachedMount> DetachedMount::make(const std::string& type, std::initializer_list<std::pair<const char*, std::string>> options,
                                          uint64_t attributes) {
  Fd fs(static_cast<int>(::syscall(SYS_fsopen, type.c_str(), FSOPEN_CLOEXEC)));
  if (!fs) return failed("open filesystem", type);
  for (const auto& [key, value] : options) {
    const bool flag = value.empty();
    if (::syscall(SYS_fsconfig, fs.get(), flag ? FSCONFIG_SET_FLAG : FSCONFIG_SET_STRING, key, flag ? nullptr : value.c_str(), 0) != 0) {
      return failed("configure", concat({type, " with ", key, "=", value}));
    }
  }
  if (::syscall(SYS_fsconfig, fs.get(), FSCONFIG_CMD_CREATE, nullptr, nullptr, 0) != 0) return failed("create filesystem", type);
  long mount = ::syscall(SYS_fsmount, fs.get(), FSMOUNT_CLOEXEC, attributes);
  if (mount < 0) return failed("mount filesystem", type);
  return DetachedMount(Fd(static_cast<int>(mount)));
}

Result<> DetachedMount::attach(int directory, std::string_view path) const {
  Fd opened;
  int target = directory;
  if (!path.empty()) {
    open_how how = {};
    how.flags = O_PATH | O_CLOEXEC | O_NOFOLLOW;
    how.resolve = RESOLVE_BENEATH | RESOLVE_NO_SYMLINKS | RESOLVE_NO_MAGICLINKS;
    opened = Fd(static_cast<int>(::syscall(SYS_openat2, directory, std::string(path).c_str(), &how, sizeof how)));
    if (!opened) return failed("open mount point", path);
    target = opened.get();
  }
  if (::syscall(SYS_move_mount, fd_.get(), "", target, "", MOVE_MOUNT_F_EMPTY_PATH | MOVE_MOUNT_T_EMPTY_PATH) != 0) {
    return failed("mount at", path.empty() ? "the directory" : path);
  }
  return {};
}

Result<std::vector<MountEntry>> read_mountinfo() {
  STEPPE_TRY(std::string text, read_host_file("/proc/thread-self/mountinfo", Bytes::mib(64)));
  return parse_mountinfo(text);
}

Result<> pivot_into(const Fd& new_root) {
  if (::fchdir(new_root.get()) != 0) return failed("enter", "the new root");
  if (::syscall(SYS_pivot_root, ".", ".") != 0) return failed("pivot_root into", "the new root");
  if (::umount2(".", MNT_DETACH) != 0) return failed("detach", "the old root");
  if (::chdir("/") != 0) return failed("enter", "/");
  return {};
}

Result<> make_private() {
  if (::mount(nullptr, "/", nullptr, MS_REC | MS_PRIVATE, nullptr) != 0) return failed("make private", "/");
  return {};
}

}  // namespace steppe::kernel
