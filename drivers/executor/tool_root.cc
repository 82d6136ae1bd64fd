#include "drivers/executor/tool_root.h"

#include <fcntl.h>
#include <sched.h>

#include <cerrno>

#include "init/sys/kernel/beneath.h"
#include "init/sys/kernel/host_file.h"
#include "init/sys/kernel/mounts.h"
#include "init/sys/kernel/own_thread.h"

namespace steppe::executor {
namespace {

using kernel::Beneath;
using kernel::DetachedMount;
using kernel::Fd;

constexpr const char* kSharedPaths[] = {"proc",    "sys",       "dev",          "alloc",          "local",
                                        "secrets", "etc/hosts", "etc/hostname", "etc/resolv.conf"};

struct View {
  std::string target;
  DetachedMount mount;
};

// Replaces what the image has at `target` by a mount point.
Result<View> make_view(const Fd& source, const Beneath& tools, const std::string& target) {
  STEPPE_TRY(const kernel::FileInfo info, kernel::stat_fd(source, target));
  STEPPE_TRY_VOID(tools.remove_tree(target));
  STEPPE_TRY_VOID(info.type == kernel::FileType::kDirectory ? tools.make_directories(target, 0755)
                                                            : tools.write(target, {}, 0644));

  STEPPE_TRY(DetachedMount mount, DetachedMount::clone(source.get(), target, DetachedMount::Depth::kRecursive));
  return View{target, std::move(mount)};
}

Result<std::vector<View>> make_views(const Beneath& task, const Beneath& tools) {
  STEPPE_TRY_VOID(tools.make_directories("etc", 0755));
  STEPPE_TRY_VOID(tools.make_directories("tmp", 01777));

  std::vector<View> views;
  STEPPE_TRY(const Fd top, task.open_directory("."));
  STEPPE_TRY(views.emplace_back(), make_view(top, tools, "task"));
  for (const char* path : kSharedPaths) {
    const Result<Fd> source = task.open(path, O_PATH);
    if (!source.ok()) continue;
    STEPPE_TRY(views.emplace_back(), make_view(*source, tools, path));
  }
  return views;
}

// On a thread that ends afterwards, because it changes the thread's root.
Result<Fd> assemble(const kernel::Process& task, const Fd& tools) {
  STEPPE_TRY(const Fd own, kernel::open_host("/proc/thread-self", O_PATH | O_DIRECTORY));
  if (::unshare(CLONE_FS) != 0 || ::setns(task.fd(), CLONE_NEWNS) != 0 || ::unshare(CLONE_NEWNS) != 0)
    return Error::from_errno(errno, "copy the task's mounts");
  STEPPE_TRY_VOID(kernel::make_private());

  STEPPE_TRY(const Beneath task_root, Beneath::at("/", Beneath::Links::kFollow));
  STEPPE_TRY(Fd directory, tools.duplicate());
  STEPPE_TRY(const std::vector<View> views, make_views(task_root, Beneath(std::move(directory), "the debug image")));

  STEPPE_TRY(Fd mount, tools.duplicate());
  STEPPE_TRY_VOID(DetachedMount(std::move(mount)).attach(task_root.fd(), ""));
  for (const View& view : views) STEPPE_TRY_VOID(view.mount.attach(tools.get(), view.target));
  STEPPE_TRY_VOID(kernel::pivot_into(tools));

  Fd made(::openat(own.get(), "ns/mnt", O_RDONLY | O_CLOEXEC));
  if (!made) return Error::from_errno(errno, "open the new mount namespace");
  return made;
}

}  // namespace

Result<Fd> make_tool_namespace(const kernel::Process& task, const Fd& tools) {
  return kernel::on_own_thread([&] { return assemble(task, tools); }).wrap("mount the debug image");
}

}  // namespace steppe::executor
