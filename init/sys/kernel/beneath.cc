#include "init/sys/kernel/beneath.h"

#include <dirent.h>
#include <fcntl.h>
#include <linux/openat2.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <memory>

#include "init/base/concat.h"
#include "init/base/text.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::kernel {
namespace {

// Each level of a tree walk holds one descriptor.
constexpr int kMaxDepth = 200;

Error failed(std::string_view call, std::string_view what) { return Error::from_errno(errno, concat({call, " ", what})); }

// Found before there are threads, as umask(2) can only be asked by changing it for all of them.
const mode_t umask_at_start = [] {
  const mode_t mask = ::umask(0777);
  ::umask(mask);
  return mask;
}();

FileType type_of(mode_t mode) {
  switch (mode & S_IFMT) {
    case S_IFREG: return FileType::kFile;
    case S_IFDIR: return FileType::kDirectory;
    case S_IFLNK: return FileType::kSymlink;
    case S_IFIFO: return FileType::kFifo;
    case S_IFSOCK: return FileType::kSocket;
    case S_IFCHR: return FileType::kCharDevice;
    case S_IFBLK: return FileType::kBlockDevice;
    default: return FileType::kUnknown;
  }
}

int openat2_call(int directory, const char* path, int flags, mode_t mode, uint64_t resolve) {
  open_how how = {};
  how.flags = static_cast<uint64_t>(flags);
  how.mode = mode;
  how.resolve = resolve;
  // EAGAIN: a rename raced with the walk and the kernel could not prove containment (openat2(2)); it may be repeated.
  for (int tries = 0;; ++tries) {
    long fd = ::syscall(SYS_openat2, directory, path, &how, sizeof how);
    if (fd >= 0 || (errno != EAGAIN && errno != EINTR) || tries == 64) return static_cast<int>(fd);
  }
}

bool is_dots(std::string_view name) { return name == "." || name == ".."; }

// The entries of an open directory but "." and "..". readdir(3) costs three system calls more and 32 KiB of memory.
class Reader {
 public:
  explicit Reader(Fd fd) : fd_(std::move(fd)) {}
  // Null at the end, and after an error, which is then in error().
  const dirent64* next() {
    for (;;) {
      if (at_ == end_) {
        const ssize_t n = ::getdents64(fd_.get(), buffer_.get(), kBuffer);
        if (n < 0) error_ = errno;
        if (n <= 0) return nullptr;
        at_ = 0;
        end_ = static_cast<size_t>(n);
      }
      auto* entry = reinterpret_cast<const dirent64*>(buffer_.get() + at_);
      at_ += entry->d_reclen;
      if (!is_dots(entry->d_name)) return entry;
    }
  }
  void rewind() {
    ::lseek(fd_.get(), 0, SEEK_SET);
    at_ = end_ = 0;
  }
  int error() const { return error_; }

 private:
  static constexpr size_t kBuffer = 2048;  // a name and its head take 280 bytes at most
  Fd fd_;
  std::unique_ptr<char[]> buffer_ = std::make_unique_for_overwrite<char[]>(kBuffer);  // aligned as any object
  size_t at_ = 0, end_ = 0;
  int error_ = 0;
};

// Depth-first with descriptors only. Whoever made the tree chose its depth, which may be more than there are descriptors:
// what lies deeper than kMaxDepth is first moved up, into the tree's own top directory, and its turn comes again there.
class Removal {
 public:
  explicit Removal(dev_t device) : device_(device) {}  // stops at mounts and at btrfs subvolumes

  Result<> remove(int parent, const char* name, const std::string& what, int depth) {
    if (::unlinkat(parent, name, 0) == 0 || errno == ENOENT) return {};
    if (errno != EISDIR && errno != EPERM) return failed("remove", what);
    if (depth > kMaxDepth) return lift(parent, name, what);
    // A bind from the same file system has the same device number, so the kernel is asked not to cross any mount.
    Fd fd(openat2_call(parent, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC, 0, RESOLVE_NO_XDEV));
    if (!fd && errno == EXDEV) return {Code::kDenied, concat({"remove ", what, ": something is mounted there"})};
    if (!fd) return failed("remove", what);
    struct stat st;
    if (::fstat(fd.get(), &st) != 0) return failed("stat", what);
    if (st.st_dev != device_) return {Code::kDenied, concat({"remove ", what, ": something is mounted there"})};
    int number = fd.get();
    if (depth == 0) top_ = number;
    Reader directory(std::move(fd));
    for (;;) {
      const uint64_t lifted = lifted_;
      while (const dirent64* entry = directory.next()) {
        STEPPE_TRY_VOID(remove(number, entry->d_name, concat({what, "/", entry->d_name}), depth + 1));
      }
      if (::unlinkat(parent, name, AT_REMOVEDIR) == 0 || errno == ENOENT) return {};
      if (depth != 0 || lifted == lifted_) return failed("remove", what);
      directory.rewind();
    }
  }

 private:
  Result<> lift(int parent, const char* name, const std::string& what) {
    constexpr int kTries = 100;  // names that are taken already
    for (int i = 0; i < kTries; ++i) {
      const std::string target = ".deep." + std::to_string(lifted_++);
      if (::renameat2(parent, name, top_, target.c_str(), RENAME_NOREPLACE) == 0 || errno == ENOENT) return {};
      if (errno != EEXIST) break;
    }
    return failed("move up", what);
  }

  dev_t device_;
  int top_ = -1;
  uint64_t lifted_ = 0;
};

Result<> count_beneath(Fd fd, const std::string& what, uint64_t limit, int depth, Beneath::Usage& out) {
  int number = fd.get();
  Reader directory(std::move(fd));
  while (const dirent64* entry = directory.next()) {
    if (++out.entries > limit || depth > kMaxDepth) {
      out.complete = false;
      return {};
    }
    struct statx st;
    if (::statx(number, entry->d_name, AT_SYMLINK_NOFOLLOW | AT_NO_AUTOMOUNT | AT_STATX_DONT_SYNC, STATX_TYPE | STATX_BLOCKS, &st) != 0) continue;  // gone meanwhile
    if ((st.stx_attributes & STATX_ATTR_MOUNT_ROOT) != 0) continue;
    out.disk.count += st.stx_blocks * 512;
    if (!S_ISDIR(st.stx_mode)) continue;
    Fd child(::openat(number, entry->d_name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC));
    if (!child) continue;
    STEPPE_TRY_VOID(count_beneath(std::move(child), what, limit, depth + 1, out));
    if (!out.complete) return {};
  }
  return {};
}

}  // namespace

FileInfo file_info(const struct ::stat& st) {
  return {type_of(st.st_mode), st.st_mode & 07777, st.st_uid, st.st_gid, static_cast<uint32_t>(st.st_nlink),
          {static_cast<uint64_t>(st.st_size)}, {static_cast<uint64_t>(st.st_blocks) * 512},
          st.st_mtim.tv_sec * 1'000'000'000 + st.st_mtim.tv_nsec, st.st_dev, st.st_ino};
}

Beneath::Beneath(Fd directory, std::string name, Links links)
    : directory_(std::move(directory)), name_(std::move(name)), links_(links) {}

Result<Beneath> Beneath::at(const std::string& host_path, Links links) {
  STEPPE_TRY(Fd fd, open_host(host_path, O_PATH | O_DIRECTORY));
  return Beneath(std::move(fd), host_path, links);
}

std::string Beneath::describe(std::string_view path) const { return concat({name_, "/", path}); }

Result<Fd> Beneath::open(std::string_view path, int flags, mode_t mode) const {
  if (path.find('\0') != std::string_view::npos) return {Code::kInvalid, concat({"path beneath ", name_, " holds a NUL byte"})};
  std::string copy(path.empty() ? "." : path);
  uint64_t resolve = RESOLVE_BENEATH | RESOLVE_NO_MAGICLINKS;
  if (links_ == Links::kRefuse) resolve |= RESOLVE_NO_SYMLINKS;
  int extra = (flags & O_PATH) != 0 ? O_CLOEXEC : O_CLOEXEC | O_NOCTTY;
  int fd = openat2_call(directory_.get(), copy.c_str(), flags | extra, mode, resolve);
  if (fd >= 0) return Fd(fd);
  if (errno == EXDEV) return {Code::kDenied, concat({"open ", describe(path), ": leads out of ", name_})};
  if (errno == ELOOP) return {Code::kDenied, concat({"open ", describe(path), ": a symlink is in the way"})};
  return failed("open", describe(path));
}

Result<Fd> Beneath::open_file(std::string_view path) const {
  // A container can make a device node, and opening one is enough to arm a watchdog or reset a serial board.
  STEPPE_TRY(const Fd found, open(path, O_PATH));
  STEPPE_TRY(const FileInfo info, stat_fd(found, path));
  if (info.type != FileType::kFile) return {Code::kDenied, concat({"open ", describe(path), ": not a regular file"})};

  Fd same(::open(concat({"/proc/thread-self/fd/", std::to_string(found.get())}).c_str(), O_RDONLY | O_NONBLOCK | O_CLOEXEC));
  if (same) return same;

  // Without /proc the name is resolved again. O_NONBLOCK: opening a FIFO would wait for its other end.
  auto opened = open(path, O_RDONLY | O_NONBLOCK);
  if (!opened.ok()) {
    if (opened.error().sys_errno() == ENXIO) return {Code::kDenied, concat({"open ", describe(path), ": not a regular file"})};
    return opened;
  }
  struct stat st;
  if (::fstat(opened->get(), &st) != 0) return failed("stat", describe(path));
  if (!S_ISREG(st.st_mode)) return {Code::kDenied, concat({"open ", describe(path), ": not a regular file"})};
  return opened;
}

Result<Fd> Beneath::open_directory(std::string_view path) const { return open(path, O_PATH | O_DIRECTORY); }

Result<Beneath> Beneath::sub(std::string_view path) const {
  STEPPE_TRY(Fd fd, open_directory(path));
  return Beneath(std::move(fd), describe(path), links_);
}

Result<Beneath::Parent> Beneath::parent_of(std::string_view path) const {
  while (path.ends_with('/')) path.remove_suffix(1);
  size_t slash = path.rfind('/');
  std::string leaf(slash == std::string_view::npos ? path : path.substr(slash + 1));
  if (leaf.empty() || is_dots(leaf)) return {Code::kInvalid, concat({describe(path), ": names no file"})};
  if (slash == 0) return {Code::kDenied, concat({describe(path), ": absolute paths lead out of ", name_})};
  if (slash == std::string_view::npos) return Parent{Fd(), directory_.get(), std::move(leaf)};
  STEPPE_TRY(Fd opened, open_directory(path.substr(0, slash)));
  int directory = opened.get();
  return Parent{std::move(opened), directory, std::move(leaf)};
}

Result<FileInfo> Beneath::stat(std::string_view path) const {
  struct stat st;
  if (!path.empty() && !is_dots(path) && path.find_first_of(std::string_view("/\0", 2)) == path.npos) {
    // One name: there is no way to it that could lead elsewhere.
    if (::fstatat(directory_.get(), std::string(path).c_str(), &st, AT_SYMLINK_NOFOLLOW) != 0) return failed("stat", describe(path));
    return file_info(st);
  }
  auto fd = open(path, O_PATH | O_NOFOLLOW);
  if (fd.ok()) return stat_fd(*fd, describe(path));
  // RESOLVE_NO_SYMLINKS refuses a final link even with O_NOFOLLOW; look at it through its parent.
  if (fd.error().code() != Code::kDenied) return std::move(fd).error();
  STEPPE_TRY(Parent parent, parent_of(path));
  if (::fstatat(parent.directory, parent.leaf.c_str(), &st, AT_SYMLINK_NOFOLLOW) != 0) return failed("stat", describe(path));
  return file_info(st);
}

Result<FileInfo> stat_fd(const Fd& fd, std::string_view name) {
  struct stat st;
  if (::fstat(fd.get(), &st) != 0) return failed("stat", name);
  return file_info(st);
}

Result<std::vector<DirectoryEntry>> Beneath::list(std::string_view path, size_t limit) const {
  STEPPE_TRY(Fd fd, open(path, O_RDONLY | O_DIRECTORY));
  Reader directory(std::move(fd));
  std::vector<DirectoryEntry> out;
  while (const dirent64* entry = directory.next()) {
    if (out.size() == limit) return {Code::kExhausted, concat({"list ", describe(path), ": more than ", std::to_string(limit), " entries"})};
    out.push_back({entry->d_name, entry->d_type == DT_UNKNOWN ? FileType::kUnknown : type_of(DTTOIF(entry->d_type))});
  }
  if (directory.error() != 0) return Error::from_errno(directory.error(), concat({"list ", describe(path)}));
  std::ranges::sort(out, {}, &DirectoryEntry::name);
  return out;
}

Result<std::string> Beneath::read(std::string_view path, Bytes limit) const {
  STEPPE_TRY(Fd fd, open_file(path));
  return read_all(fd, describe(path), limit);
}

Result<> Beneath::make_directories(std::string_view path, mode_t mode) const {
  if (path.starts_with('/')) return {Code::kDenied, concat({"make ", describe(path), ": absolute paths lead out of ", name_})};
  std::string done;
  for (std::string_view part : split(path, '/')) {
    if (part.empty() || part == ".") continue;
    if (part == "..") return {Code::kDenied, concat({"make ", describe(path), ": \"..\" in the path"})};
    // One name below the directory itself needs no walk.
    Fd opened;
    if (!done.empty()) {
      STEPPE_TRY(opened, open_directory(done));
    }
    int parent = opened.valid() ? opened.get() : directory_.get();
    std::string leaf(part);
    done += done.empty() ? "" : "/";
    done += part;
    if (::mkdirat(parent, leaf.c_str(), mode) != 0) {
      if (errno != EEXIST) return failed("make directory", describe(done));
      struct stat st;
      if (::fstatat(parent, leaf.c_str(), &st, AT_SYMLINK_NOFOLLOW) == 0 && S_ISDIR(st.st_mode)) continue;
      STEPPE_TRY_VOID(open_directory(done));
      continue;
    }
    // mkdir's mode passes through the umask, which belongs to whoever started us. (A default ACL can only narrow it more.)
    if ((mode & (umask_at_start | 07000u)) == 0) continue;
    if (::syscall(SYS_fchmodat2, parent, leaf.c_str(), mode, AT_SYMLINK_NOFOLLOW) == 0) continue;
    if (errno != ENOSYS) return failed("set the mode of", describe(done));
    STEPPE_TRY(Fd made, open(done, O_RDONLY | O_DIRECTORY | O_NOFOLLOW));  // before Linux 6.6
    if (::fchmod(made.get(), mode) != 0) return failed("set the mode of", describe(done));
  }
  return {};
}

Result<> Beneath::write(std::string_view path, ByteView data, mode_t mode, Sync sync) const {
  static std::atomic<uint32_t> next{0};
  constexpr int kTries = 100;
  STEPPE_TRY(Parent parent, parent_of(path));
  std::string temporary;
  Fd fd;
  // A name that is taken was left by a process that died here and had our number, as it is with each start of a machine.
  for (int i = 0; i < kTries; ++i) {
    temporary = concat({".", parent.leaf.substr(0, 200), ".", std::to_string(::getpid()), ".", std::to_string(next.fetch_add(1))});
    fd = Fd(::openat(parent.directory, temporary.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_NOFOLLOW | O_CLOEXEC, mode));
    if (fd || errno != EEXIST) break;
    (void)::unlinkat(parent.directory, temporary.c_str(), 0);
  }
  if (!fd) return failed("create", describe(path));
  auto finish = [&]() -> Result<> {
    STEPPE_TRY_VOID(write_all(fd, describe(path), data));
    if ((mode & umask_at_start) != 0 && ::fchmod(fd.get(), mode) != 0) return failed("set the mode of", describe(path));
    if (sync == Sync::kYes && ::fsync(fd.get()) != 0) return failed("sync", describe(path));
    STEPPE_TRY_VOID(fd.close());
    if (::renameat(parent.directory, temporary.c_str(), parent.directory, parent.leaf.c_str()) != 0) return failed("rename to", describe(path));
    if (sync == Sync::kNo) return {};
    Fd again(::openat(parent.directory, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC));
    if (!again || ::fsync(again.get()) != 0) return failed("sync the directory of", describe(path));
    return {};
  };
  Result<> result = finish();
  if (!result.ok()) ::unlinkat(parent.directory, temporary.c_str(), 0);
  return result;
}

Result<> Beneath::symlink(std::string_view target, std::string_view path) const {
  STEPPE_TRY(Parent parent, parent_of(path));
  if (::symlinkat(std::string(target).c_str(), parent.directory, parent.leaf.c_str()) != 0) return failed("make symlink", describe(path));
  return {};
}

Result<> Beneath::move(std::string_view path, const Beneath& to, std::string_view target) const {
  STEPPE_TRY(Parent from, parent_of(path));
  STEPPE_TRY(Parent into, to.parent_of(target));
  if (::renameat(from.directory, from.leaf.c_str(), into.directory, into.leaf.c_str()) != 0) return failed("move", describe(path));
  return {};
}

Result<> Beneath::change_owner(std::string_view path, uint32_t uid, uint32_t gid) const {
  STEPPE_TRY(Fd fd, open(path, O_PATH | O_NOFOLLOW));
  if (::fchownat(fd.get(), "", uid, gid, AT_EMPTY_PATH) != 0) return failed("change the owner of", describe(path));
  return {};
}

Result<> Beneath::remove_tree(std::string_view path) const {
  auto parent = parent_of(path);
  if (!parent.ok()) return parent.error().code() == Code::kNotFound ? Result<>() : Result<>(std::move(parent).error());
  struct stat above;
  if (::fstat(parent->directory, &above) != 0) return failed("stat", describe(path));
  return Removal(above.st_dev).remove(parent->directory, parent->leaf.c_str(), describe(path), 0);
}

Result<Beneath::Usage> Beneath::usage(std::string_view path, uint64_t entry_limit) const {
  STEPPE_TRY(Fd fd, open(path, O_RDONLY | O_DIRECTORY));
  Usage out;
  STEPPE_TRY_VOID(count_beneath(std::move(fd), describe(path), entry_limit, 0, out));
  return out;
}

Result<std::string> read_all(const Fd& fd, std::string_view name, Bytes limit) {
  std::string out;
  char buffer[16 * 1024];
  for (;;) {
    ssize_t n = ::pread(fd.get(), buffer, sizeof buffer, static_cast<off_t>(out.size()));
    if (n < 0 && errno == EINTR) continue;
    if (n < 0) return failed("read", name);
    if (n == 0) return out;
    if (struct stat st; out.empty() && n == sizeof buffer && ::fstat(fd.get(), &st) == 0 && st.st_size > n) {
      out.reserve(std::min(static_cast<size_t>(st.st_size), limit.count + sizeof buffer));  // a big file once, not at each doubling
    }
    out.append(buffer, static_cast<size_t>(n));
    if (out.size() > limit.count) return {Code::kExhausted, concat({"read ", name, ": longer than ", std::to_string(limit.count), " bytes"})};
  }
}

Result<> write_all(const Fd& fd, std::string_view name, ByteView data) {
  while (!data.empty()) {
    ssize_t n = ::write(fd.get(), data.data(), data.size());
    if (n < 0 && errno == EINTR) continue;
    if (n < 0) return failed("write", name);
    data = data.subspan(static_cast<size_t>(n));
  }
  return {};
}

}  // namespace steppe::kernel
