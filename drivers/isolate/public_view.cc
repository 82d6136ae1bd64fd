#include "drivers/isolate/public_view.h"

#include <fcntl.h>
#include <linux/capability.h>
#include <linux/mount.h>
#include <sched.h>
#include <sys/fsuid.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>

#include "init/sys/kernel/own_thread.h"

namespace steppe::isolate {
namespace {

bool is_system_directory(const TemplateRoot::Entry& entry) {
  const std::string source = entry.source.substr(0, entry.source.find_last_not_of('/') + 1);
  return !entry.is_file && default_chroot_env().contains(source);
}

// These calls change the calling thread alone. The C library's setgroups() would change all.
Result<> keep_only_right_to_mount() {
  constexpr uid_t kPublicUser = 65534;
  if (::syscall(SYS_setgroups, 0, nullptr) != 0) return Error::from_errno(errno, "leave root's groups");

  // The kernel turns off the whole process's core dumps at a change of user.
  static const int dumpable = ::prctl(PR_GET_DUMPABLE);
  ::setfsgid(kPublicUser);
  ::setfsuid(kPublicUser);
  ::prctl(PR_SET_DUMPABLE, dumpable);
  if (::setfsuid(kPublicUser) != int{kPublicUser} || ::setfsgid(kPublicUser) != int{kPublicUser})
    return {Code::kUnsupported, "the agent cannot act as the user nobody"};

  __user_cap_header_struct header{.version = _LINUX_CAPABILITY_VERSION_3, .pid = 0};
  __user_cap_data_struct sets[2] = {};
  sets[0].effective = sets[0].permitted = 1U << CAP_SYS_ADMIN;
  if (::syscall(SYS_capset, &header, sets) != 0) return Error::from_errno(errno, "drop capabilities");
  return {};
}

// A read-only overlay needs two layers, and the template's /image is empty. The working directory names the other one,
// since a path may hold the characters that separate layers.
Result<kernel::DetachedMount> overlay_of(const std::string& path) {
  if (::chdir(path.c_str()) != 0) return Error::from_errno(errno, "enter it");
  return kernel::DetachedMount::make("overlay", {{"lowerdir", "./:/image"}},
                                     MOUNT_ATTR_RDONLY | MOUNT_ATTR_NOSUID | MOUNT_ATTR_NODEV);
}

Result<PublicView> public_view_of(const TemplateRoot::Entry& entry) {
  PublicView view;
  STEPPE_TRY(view.top, overlay_of("/" + entry.slot));

  for (const std::string& name : entry.below) {
    const std::string path = "/" + entry.slot + "/" + name;
    struct stat found{};
    if (::stat(path.c_str(), &found) != 0) continue;

    if (!S_ISDIR(found.st_mode)) {
      if ((found.st_mode & S_IROTH) != 0) view.below.try_emplace(name);
    } else if (Result<kernel::DetachedMount> mount = overlay_of(path); mount.ok()) {
      view.below.emplace(name, *std::move(mount));
    }
  }
  return view;
}

Result<PublicViews> make_views_here(const TemplateRoot& base) {
  if (::unshare(CLONE_FS) != 0 || ::setns(base.namespace_fd(), CLONE_NEWNS) != 0)
    return Error::from_errno(errno, "enter the template's namespace");
  STEPPE_TRY_VOID(keep_only_right_to_mount());

  PublicViews views;
  for (const TemplateRoot::Entry& entry : base.entries()) {
    if (!is_system_directory(entry)) continue;
    STEPPE_TRY(views[entry.destination], public_view_of(entry).wrap(entry.source));
  }
  return views;
}

}  // namespace

Result<PublicViews> make_public_views(const TemplateRoot& base) {
  if (std::ranges::none_of(base.entries(), is_system_directory)) return PublicViews();

  return kernel::on_own_thread([&] { return make_views_here(base); })
      .wrap(
          "hide the host's protected files by overlayfs (plugin \"exec\" { config { allow_protected_files = true } } "
          "runs tasks without that)");
}

}  // namespace steppe::isolate
