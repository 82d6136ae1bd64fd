#include "init/sys/kernel/file_access.h"

#include <dirent.h>
#include <fcntl.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <format>
#include <memory>
#include <optional>
#include <set>

#include "init/base/text.h"
#include "init/sys/kernel/host_file.h"
#include "init/sys/kernel/mounts.h"

namespace steppe::kernel {
namespace {

constexpr int kMaxDepth = 256;  // each level holds a descriptor

struct CloseDir {
  void operator()(DIR* dir) const { ::closedir(dir); }
};

bool is_dot(const char* name) { return name[0] == '.' && (name[1] == 0 || (name[1] == '.' && name[2] == 0)); }

Result<> count_below(int directory, uint64_t limit, int depth, std::set<uint64_t>& linked, TreeUsage& out) {
  if (depth > kMaxDepth) {
    out.too_deep = true;
    return {};
  }
  int copy = ::openat(directory, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (copy < 0) return Error::from_errno(errno, "open directory");
  std::unique_ptr<DIR, CloseDir> dir(::fdopendir(copy));
  if (!dir) {
    int number = errno;
    ::close(copy);
    return Error::from_errno(number, "read directory");
  }
  while (dirent* entry = ::readdir(dir.get())) {
    if (is_dot(entry->d_name)) continue;
    if (++out.entries > limit) {
      out.complete = false;
      return {};
    }
    struct statx found;
    // Not asking the server of a share that is mounted here, which may not answer.
    if (::statx(directory, entry->d_name, AT_SYMLINK_NOFOLLOW | AT_NO_AUTOMOUNT | AT_STATX_DONT_SYNC, STATX_TYPE | STATX_BLOCKS | STATX_NLINK | STATX_INO, &found) != 0) continue;  // gone meanwhile
    if ((found.stx_attributes & STATX_ATTR_MOUNT_ROOT) != 0) continue;
    if (S_ISREG(found.stx_mode) && found.stx_nlink > 1 && !linked.insert(found.stx_ino).second) continue;
    out.bytes.count += found.stx_blocks * 512;
    if (!S_ISDIR(found.stx_mode)) continue;
    Fd child(::openat(directory, entry->d_name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC));
    if (!child) continue;
    STEPPE_TRY_VOID(count_below(child.get(), limit, depth + 1, linked, out));
    if (!out.complete) return {};
  }
  return {};
}

// The numbers of a process's mounts whose root lies beneath a directory called `directory`, or whose source has that name.
std::set<uint64_t> mounts_beneath(int pid, std::string_view directory) {
  std::set<uint64_t> out;
  const Result<std::string> text = read_host_file(std::format("/proc/{}/mountinfo", pid), Bytes::mib(1));
  if (!text.ok()) return out;  // it has ended
  const Result<std::vector<MountEntry>> mounts = parse_mountinfo(*text);
  if (!mounts.ok()) return out;
  for (const MountEntry& mount : *mounts) {
    if (mount.source == directory || std::ranges::contains(split(mount.root, '/'), directory)) out.insert(static_cast<uint64_t>(mount.id));
  }
  return out;
}

}  // namespace

Result<size_t> read_at(const Fd& fd, uint64_t offset, ByteSpan into) {
  for (;;) {
    ssize_t n = ::pread(fd.get(), into.data(), into.size(), static_cast<off_t>(offset));
    if (n >= 0) return static_cast<size_t>(n);
    if (errno != EINTR) return Error::from_errno(errno, "read");
  }
}

Result<> change_owner(const Beneath& tree, std::string_view path, uint32_t uid, uint32_t gid) {
  STEPPE_TRY(Fd fd, tree.open(path, O_PATH | O_NOFOLLOW));
  if (::fchownat(fd.get(), "", uid, gid, AT_EMPTY_PATH) != 0) {
    return Error::from_errno(errno, std::format("change the owner of {}", path));
  }
  return {};
}

Result<> change_mode(const Beneath& tree, std::string_view path, uint32_t mode) {
  STEPPE_TRY(Fd fd, tree.open(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK));
  if (::fchmod(fd.get(), mode) != 0) return Error::from_errno(errno, std::format("set the mode of {}", path));
  return {};
}

Result<> mount_tmpfs(const Beneath& tree, std::string_view path, Bytes size, uint32_t mode) {
  STEPPE_TRY(Fd target, tree.open_directory(path));
  std::string place = std::format("/proc/self/fd/{}", target.get());
  std::string options = std::format("size={},mode={:o}", size.count, mode);
  if (::mount("tmpfs", place.c_str(), "tmpfs", MS_NOSUID | MS_NODEV | MS_NOEXEC, options.c_str()) != 0) {
    return Error::from_errno(errno, std::format("mount a tmpfs at {}", path));
  }
  return {};
}

Result<> unmount(const Beneath& tree, std::string_view path) {
  auto target = tree.open_directory(path);
  if (!target.ok()) {
    if (target.error().code() == Code::kNotFound) return {};
    return std::move(target).error();
  }
  std::string place = std::format("/proc/self/fd/{}", target->get());
  if (::umount2(place.c_str(), MNT_DETACH) != 0 && errno != EINVAL && errno != EPERM) {
    return Error::from_errno(errno, std::format("unmount {}", path));
  }
  return {};
}

Result<Fd> lock_file(const std::string& path) {
  Fd file(::open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600));
  if (!file) return Error::from_errno(errno, std::format("open {}", path));
  struct flock all = {};
  all.l_type = F_WRLCK;
  all.l_whence = SEEK_SET;
  if (::fcntl(file.get(), F_SETLK, &all) == 0) return file;
  if (errno != EACCES && errno != EAGAIN) return Error::from_errno(errno, std::format("lock {}", path));
  bool known = ::fcntl(file.get(), F_GETLK, &all) == 0 && all.l_type != F_UNLCK && all.l_pid > 0;
  return {Code::kUnavailable, std::format("{} is locked by {}", path, known ? std::format("process {}", all.l_pid) : std::string("another process"))};
}

Result<FileSystemUsage> file_system_usage(const Fd& directory) {
  struct statvfs found;
  if (::fstatvfs(directory.get(), &found) != 0) return Error::from_errno(errno, "statvfs");
  FileSystemUsage out;
  uint64_t block = found.f_frsize;
  out.total = found.f_blocks * block;
  out.available = found.f_bavail * block;
  out.used = (found.f_blocks - found.f_bfree) * block;
  uint64_t usable = out.used + out.available;
  if (usable != 0) out.used_percent = 100.0 * static_cast<double>(out.used) / static_cast<double>(usable);
  uint64_t inodes = found.f_files - found.f_ffree;
  if (found.f_files != 0) out.inodes_used_percent = 100.0 * static_cast<double>(inodes) / static_cast<double>(found.f_files);
  return out;
}

Result<TreeUsage> tree_usage(const Beneath& tree, std::string_view path, uint64_t entry_limit) {
  STEPPE_TRY(Fd fd, tree.open(path, O_RDONLY | O_DIRECTORY));
  TreeUsage out;
  std::set<uint64_t> linked;  // a file with several names counts once
  STEPPE_TRY_VOID(count_below(fd.get(), entry_limit, 0, linked, out));
  return out;
}

void add_deleted(std::span<const int> pids, std::string_view directory, uint64_t entry_limit, TreeUsage& usage) {
  std::set<uint64_t> inodes;
  for (int pid : pids) {
    // It is read only for a deleted file: a task that shares the host's mounts has a line for every other task.
    std::optional<std::set<uint64_t>> mounts;
    for (const char* held : {"fd", "map_files"}) {
      const std::unique_ptr<DIR, CloseDir> files(::opendir(std::format("/proc/{}/{}", pid, held).c_str()));
      while (const dirent* entry = files ? ::readdir(files.get()) : nullptr) {
        if (is_dot(entry->d_name)) continue;
        if (++usage.entries > entry_limit) {
          usage.complete = false;
          return;
        }
        struct statx file;
        // Not asking a server, which may not answer.
        if (::statx(::dirfd(files.get()), entry->d_name, AT_STATX_DONT_SYNC, STATX_BASIC_STATS | STATX_MNT_ID, &file) != 0) continue;
        if (file.stx_nlink != 0 || !S_ISREG(file.stx_mode) || file.stx_blocks == 0) continue;

        if (!mounts) mounts = mounts_beneath(pid, directory);
        if (!mounts->contains(file.stx_mnt_id)) continue;
        if (inodes.insert(file.stx_ino).second) usage.bytes.count += file.stx_blocks * 512;
      }
    }
  }
}

}  // namespace steppe::kernel
