#include "drivers/oci/file_systems.h"

#include <fcntl.h>
#include <sched.h>
#include <sys/mount.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <format>
#include <ranges>

#include "init/base/text.h"
#include "init/sys/kernel/file_access.h"
#include "init/sys/kernel/host_file.h"
#include "init/sys/kernel/own_thread.h"

namespace steppe::oci {
namespace {

using kernel::DetachedMount;
using kernel::Fd;

constexpr int kMaxCopyDepth = 100;
constexpr size_t kMaxOwnedEntries = 1'000'000;  // of one directory

Error refused_by(const Fd& context, std::string what) {
  const int number = errno;
  char said[256];
  const ssize_t n = ::read(context.get(), said, sizeof said);
  if (n > 2) what += std::format(" ({})", trim({said + 2, static_cast<size_t>(n - 2)}));
  return Error::from_errno(number, what);
}

// Before Linux 6.8 all layers go into one option of at most 255 bytes. Their descriptors' numbers are the shortest
// names, from a thread whose working directory is /proc/self/fd.
Result<DetachedMount> make_overlay_by_numbers(const std::vector<std::string>& top_first, MountOptions options,
                                              uint64_t attributes) {
  std::vector<Fd> held;
  std::vector<std::string> numbers;
  for (const std::string& layer : top_first) {
    STEPPE_TRY(held.emplace_back(), kernel::open_host(layer, O_PATH | O_DIRECTORY));
    numbers.push_back(std::to_string(held.back().get()));
  }
  options.emplace_back("lowerdir", join(numbers, ":"));
  if (options.back().second.size() > 255) {
    return {Code::kUnsupported, std::format("an image of {} layers needs Linux 6.8", top_first.size())};
  }
  return kernel::on_own_thread([&]() -> Result<DetachedMount> {
    if (::unshare(CLONE_FS) != 0 || ::chdir("/proc/self/fd") != 0)
      return Error::from_errno(errno, "enter /proc/self/fd");
    return make_file_system("overlay", options, attributes);
  });
}

Result<> copy_attributes(const struct stat& from, int directory, const char* name) {
  const timespec times[] = {from.st_atim, from.st_mtim};
  if (::fchownat(directory, name, from.st_uid, from.st_gid, AT_SYMLINK_NOFOLLOW) != 0 ||
      (!S_ISLNK(from.st_mode) && ::fchmodat(directory, name, from.st_mode & 07777, AT_SYMLINK_NOFOLLOW) != 0) ||
      ::utimensat(directory, name, times, AT_SYMLINK_NOFOLLOW) != 0) {
    return Error::from_errno(errno, std::format("set the owner and mode of {}", name));
  }
  return {};
}

Result<> copy_file(const kernel::Beneath& from, const kernel::Beneath& to, const std::string& name) {
  STEPPE_TRY(const Fd in, from.open_file(name));
  STEPPE_TRY(Fd out, to.open(name, O_WRONLY | O_CREAT | O_EXCL, 0600));
  for (;;) {
    const ssize_t n = ::sendfile(out.get(), in.get(), nullptr, 1 << 30);
    if (n < 0) return Error::from_errno(errno, "copy " + name);
    if (n == 0) return out.close();
  }
}

Result<> copy_entries(const kernel::Beneath& from, const kernel::Beneath& to, int depth) {
  if (depth > kMaxCopyDepth) return {Code::kInvalid, "directories are nested more than 100 deep"};
  STEPPE_TRY(const auto entries, from.list(""));
  struct stat st;
  for (const auto& [name, type] : entries) {
    if (type == kernel::FileType::kDirectory) {
      STEPPE_TRY_VOID(to.make_directories(name, 0700));
      STEPPE_TRY(const kernel::Beneath source, from.sub(name));
      STEPPE_TRY(const kernel::Beneath target, to.sub(name));
      STEPPE_TRY_VOID(copy_entries(source, target, depth + 1));
      continue;
    }
    if (type == kernel::FileType::kFile) {
      STEPPE_TRY_VOID(copy_file(from, to, name));
    } else if (type == kernel::FileType::kSymlink) {
      char target[4096];
      const ssize_t n = ::readlinkat(from.fd(), name.c_str(), target, sizeof target);
      STEPPE_TRY_VOID(to.symlink({target, static_cast<size_t>(std::max<ssize_t>(n, 0))}, name));
    } else {
      continue;
    }
    if (::fstatat(from.fd(), name.c_str(), &st, AT_SYMLINK_NOFOLLOW) != 0) return Error::from_errno(errno, name);
    STEPPE_TRY_VOID(copy_attributes(st, to.fd(), name.c_str()));
  }
  if (::fstat(from.fd(), &st) != 0) return Error::from_errno(errno, from.name());
  return copy_attributes(st, to.fd(), ".");
}

// `wanted` has the owner, and the device of the top.
Result<> change_owners_below(Fd entry, const kernel::FileInfo& wanted, int depth) {
  if (depth > kMaxCopyDepth) return {Code::kInvalid, "directories are nested more than 100 deep"};
  STEPPE_TRY(const kernel::FileInfo info, kernel::stat_fd(entry, "the volume"));
  const bool is_directory = info.type == kernel::FileType::kDirectory;
  if (is_directory && info.device != wanted.device) return {};

  const bool owned = info.uid == wanted.uid && info.gid == wanted.gid;
  if (!owned && ::fchownat(entry.get(), "", wanted.uid, wanted.gid, AT_EMPTY_PATH | AT_SYMLINK_NOFOLLOW) != 0) {
    return Error::from_errno(errno, "change the owner");
  }
  if (!is_directory) return {};

  const kernel::Beneath directory(std::move(entry), "the volume");
  STEPPE_TRY(const auto entries, directory.list("", kMaxOwnedEntries));
  for (const auto& [name, type] : entries) {
    Result<Fd> below = directory.open(name, O_PATH | O_NOFOLLOW);
    if (!below.ok() && below.error().code() != Code::kNotFound) return below.error();
    if (below.ok()) STEPPE_TRY_VOID(change_owners_below(*std::move(below), wanted, depth + 1).wrap(to_utf8(name)));
  }
  return {};
}

}  // namespace

Result<DetachedMount> make_file_system(const std::string& type, const MountOptions& options, uint64_t attributes) {
  const Fd context(::fsopen(type.c_str(), FSOPEN_CLOEXEC));
  if (!context) return Error::from_errno(errno, std::format("the kernel has no file system \"{}\"", type));
  for (const auto& [key, value] : options) {
    const int done = value.empty() ? ::fsconfig(context.get(), FSCONFIG_SET_FLAG, key.c_str(), nullptr, 0)
                                   : ::fsconfig(context.get(), FSCONFIG_SET_STRING, key.c_str(), value.c_str(), 0);
    if (done != 0) return refused_by(context, std::format("{} option {}", type, key));
  }
  if (::fsconfig(context.get(), FSCONFIG_CMD_CREATE, nullptr, nullptr, 0) != 0)
    return refused_by(context, "mount " + type);
  Fd mount(::fsmount(context.get(), FSMOUNT_CLOEXEC, static_cast<unsigned>(attributes)));
  if (!mount) return refused_by(context, "mount " + type);
  return DetachedMount(std::move(mount));
}

Result<DetachedMount> make_overlay(const std::vector<std::string>& layers, const kernel::Beneath& scratch,
                                   uint64_t attributes, const kernel::Beneath* kept) {
  const kernel::Beneath& writable = kept == nullptr ? scratch : *kept;
  STEPPE_TRY_VOID(writable.make_directories("upper", 0755));
  STEPPE_TRY_VOID(scratch.make_directories("work", 0700));
  // The kernel refuses a layer that occurs twice. Its topmost place decides what is seen.
  std::vector<std::string> top_first;
  for (const std::string& layer : layers | std::views::reverse) {
    if (!std::ranges::contains(top_first, layer)) top_first.push_back(layer);
  }
  const std::string here = std::format("/proc/self/fd/{}", scratch.fd());
  if (top_first.empty()) {
    STEPPE_TRY_VOID(scratch.make_directories("empty", 0755));
    top_first.push_back(here + "/empty");
  }
  MountOptions common = {{"source", "overlay"},
                         {"upperdir", std::format("/proc/self/fd/{}/upper", writable.fd())},
                         {"workdir", here + "/work"},
                         {"index", "off"},
                         {"redirect_dir", "on"}};
  if (kept == nullptr) common.emplace_back("volatile", "");
  MountOptions options = common;
  for (const std::string& layer : top_first) options.emplace_back("lowerdir+", layer);
  Result<DetachedMount> made = make_file_system("overlay", options, attributes);
  if (!made.ok() && made.error().sys_errno() == EINVAL) made = make_overlay_by_numbers(top_first, common, attributes);
  if (made.ok() || made.error().sys_errno() != EINVAL) return made;
  return std::move(made).wrap("the containers' data_root must be on a local file system, and not on an overlay");
}

Result<DetachedMount> make_bind(const Fd& source, uint64_t attributes,
                                drivers::ContainerMount::Propagation propagation) {
  using Propagation = drivers::ContainerMount::Propagation;
  STEPPE_TRY(DetachedMount mount, DetachedMount::clone(source.get(), "the source", DetachedMount::Depth::kRecursive));
  mount_attr wanted{.attr_set = attributes};
  // A clone of a shared mount is its peer already.
  if (propagation != Propagation::kShared)
    wanted.propagation = propagation == Propagation::kSlave ? MS_SLAVE : MS_PRIVATE;
  if (::mount_setattr(mount.fd(), "", AT_EMPTY_PATH | AT_RECURSIVE, &wanted, sizeof wanted) != 0) {
    return Error::from_errno(errno, "set the attributes of a mount");
  }
  return mount;
}

Result<Fd> open_in_mount(const DetachedMount& mount, std::string_view name, int flags) {
  return kernel::open_host(std::format("/proc/self/fd/{}/{}", mount.fd(), name), flags);
}

Result<> copy_directory(const Fd& from, const Fd& to) {
  STEPPE_TRY(Fd source, from.duplicate());
  STEPPE_TRY(Fd target, to.duplicate());
  return copy_entries({std::move(source), "the image"}, {std::move(target), "the volume"}, 0);
}

Result<> change_owners(const Fd& top, uint32_t uid, uint32_t gid) {
  STEPPE_TRY(const kernel::FileInfo info, kernel::stat_fd(top, "the volume"));
  STEPPE_TRY(Fd again, top.duplicate());
  return change_owners_below(std::move(again), {.uid = uid, .gid = gid, .device = info.device}, 0);
}

}  // namespace steppe::oci
