#include "agent/volumes/archive/attributes.h"

#include <fcntl.h>
#include <linux/limits.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <format>

#include "agent/volumes/archive/acls.h"
#include "init/base/text.h"

namespace steppe::volumes {
namespace {

constexpr std::string_view kNfs4Acl = "system.nfs4_acl";
// These are the labels of security modules, and XFS's own view of POSIX ACLs.
constexpr std::array<std::string_view, 7> kAttributesOfTheNode{
    "security.selinux", "security.SMACK64", "security.apparmor", "security.ima",
    "security.evm",     "security.sehash",  "trusted.SGI_ACL_"};

bool travels(std::string_view name) {
  const auto begins_it = [&](std::string_view prefix) { return name.starts_with(prefix); };
  if (std::ranges::any_of(kAttributesOfTheNode, begins_it)) return false;
  return begins_it("user.") || begins_it("trusted.") || begins_it("security.") || begins_it("system.posix_acl_") ||
         name == kNfs4Acl;
}

Result<std::map<std::string, std::string>> read_extended(const kernel::Fd& file, const std::string& path) {
  std::map<std::string, std::string> out;
  // The kernel allocates as much as the buffer holds, which costs more than this call. Most files have none.
  if (::flistxattr(file.get(), nullptr, 0) == 0) return out;

  char names[XATTR_LIST_MAX], value[XATTR_SIZE_MAX];
  const ssize_t listed = ::flistxattr(file.get(), names, sizeof names);
  if (listed < 0 && errno == ENOTSUP) return out;
  if (listed < 0) return Error::from_errno(errno, "list the attributes of " + path);

  for (const std::string_view part : split({names, static_cast<size_t>(listed)}, '\0')) {
    if (!travels(part)) continue;
    const std::string name(part);
    const ssize_t size = ::fgetxattr(file.get(), name.c_str(), value, sizeof value);
    if (size < 0) return Error::from_errno(errno, std::format("read the attribute {} of {}", name, path));

    const std::string_view read(value, static_cast<size_t>(size));
    if (name != kNfs4Acl || !nfs4_acl_says_only_mode(read)) out[name] = read;
  }
  return out;
}

std::array<timespec, 2> times_of(const kernel::FileInfo& info) {
  const int64_t modified_ns = std::max<int64_t>(0, info.modified_ns);
  return {{{0, UTIME_OMIT}, {modified_ns / std::nano::den, modified_ns % std::nano::den}}};
}

// The owner comes first, because changing it clears set-id bits and capabilities.
Result<> write_to_file(const kernel::Fd& file, const std::string& path, const kernel::FileInfo& before,
                       const Attributes& attributes) {
  const kernel::FileInfo& info = attributes.info;
  if ((info.uid != before.uid || info.gid != before.gid) && ::fchown(file.get(), info.uid, info.gid) != 0)
    return Error::from_errno(errno, "set the owner of " + path);

  STEPPE_TRY(const auto present, read_extended(file, path));  // such as an inherited ACL
  for (const auto& [name, value] : present) {
    if (name != kNfs4Acl && ::fremovexattr(file.get(), name.c_str()) != 0)
      return Error::from_errno(errno, std::format("remove the attribute {} of {}", name, path));
  }

  for (const auto& [name, value] : attributes.extended) {
    if (travels(name) && ::fsetxattr(file.get(), name.c_str(), value.data(), value.size(), 0) != 0)
      return Error::from_errno(errno, std::format("set the attribute {} of {}", name, path));
  }
  if (::fchmod(file.get(), info.mode) != 0) return Error::from_errno(errno, "set the mode of " + path);
  if (::futimens(file.get(), times_of(info).data()) != 0) return Error::from_errno(errno, "set the time of " + path);
  return {};
}

// For the system calls that take a directory and a name.
struct EntryPlace {
  kernel::Fd directory;
  std::string name;

  static Result<EntryPlace> of(const kernel::Beneath& tree, const std::string& path);
};

Result<EntryPlace> EntryPlace::of(const kernel::Beneath& tree, const std::string& path) {
  const size_t slash = path.rfind('/');
  STEPPE_TRY(kernel::Fd directory, tree.open_directory(slash == std::string::npos ? "." : path.substr(0, slash)));
  return EntryPlace{std::move(directory), path.substr(slash + 1)};
}

Result<> write_to_link(const kernel::Beneath& tree, const std::string& path, const kernel::FileInfo& info) {
  STEPPE_TRY(const EntryPlace place, EntryPlace::of(tree, path));
  if (::fchownat(place.directory.get(), place.name.c_str(), info.uid, info.gid, AT_SYMLINK_NOFOLLOW) != 0)
    return Error::from_errno(errno, "set the owner of " + path);
  if (::utimensat(place.directory.get(), place.name.c_str(), times_of(info).data(), AT_SYMLINK_NOFOLLOW) != 0)
    return Error::from_errno(errno, "set the time of " + path);
  return {};
}

}  // namespace

bool same_attributes(const Attributes& a, const Attributes& b) {
  if (a.info.uid != b.info.uid || a.info.gid != b.info.gid || a.info.modified_ns != b.info.modified_ns) return false;
  return a.info.type == kernel::FileType::kSymlink || (a.info.mode == b.info.mode && a.extended == b.extended);
}

Result<FileAttributes> FileAttributes::open(const kernel::Beneath& tree, const std::string& path) {
  FileAttributes out(tree, path);
  STEPPE_TRY_VOID(out.read());
  const kernel::FileType type = out.present_.info.type;
  if (type != kernel::FileType::kFile && type != kernel::FileType::kDirectory) return out;

  STEPPE_TRY(out.file_, tree.open(path, O_RDONLY | O_NONBLOCK));
  STEPPE_TRY(out.present_.extended, read_extended(out.file_, path));
  return out;
}

Result<FileAttributes> FileAttributes::of(const kernel::Beneath& tree, const std::string& path, kernel::Fd file) {
  FileAttributes out(tree, path);
  out.file_ = std::move(file);
  STEPPE_TRY_VOID(out.read());
  return out;
}

Result<> FileAttributes::read() {
  STEPPE_TRY(present_.info, file_ ? kernel::stat_fd(file_, path_) : tree_.stat(path_));
  if (!file_) return {};
  STEPPE_TRY(present_.extended, read_extended(file_, path_));
  return {};
}

Result<> FileAttributes::set(const Attributes& wanted) {
  if (same_attributes(present_, wanted)) return {};

  if (file_) {
    STEPPE_TRY_VOID(write_to_file(file_, path_, present_.info, wanted));
  } else if (present_.info.type == kernel::FileType::kSymlink) {
    STEPPE_TRY_VOID(write_to_link(tree_, path_, wanted.info));
  } else {
    STEPPE_TRY(const kernel::Fd fifo, tree_.open(path_, O_RDONLY | O_NONBLOCK));
    STEPPE_TRY_VOID(write_to_file(fifo, path_, present_.info, wanted));
  }
  return read();
}

Result<Attributes> read_attributes(const kernel::Beneath& tree, const std::string& path) {
  STEPPE_TRY(const FileAttributes file, FileAttributes::open(tree, path));
  return file.get();
}

Result<> write_attributes(const kernel::Beneath& tree, const std::string& path, const Attributes& attributes) {
  STEPPE_TRY(FileAttributes file, FileAttributes::open(tree, path));
  return file.set(attributes);
}

Result<> make_hard_link(const kernel::Beneath& tree, const std::string& existing, const std::string& path) {
  STEPPE_TRY(const EntryPlace from, EntryPlace::of(tree, existing));
  STEPPE_TRY(const EntryPlace to, EntryPlace::of(tree, path));
  if (::linkat(from.directory.get(), from.name.c_str(), to.directory.get(), to.name.c_str(), 0) == 0) return {};
  return Error::from_errno(errno, "link " + path);
}

Result<> make_fifo(const kernel::Beneath& tree, const std::string& path) {
  STEPPE_TRY(const EntryPlace place, EntryPlace::of(tree, path));
  if (::mkfifoat(place.directory.get(), place.name.c_str(), 0600) == 0) return {};
  return Error::from_errno(errno, "make the FIFO " + path);
}

}  // namespace steppe::volumes
