#include "agent/fetch/registry/layer_unpack.h"

#include <fcntl.h>
#include <linux/openat2.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <cerrno>
#include <format>

#include "init/base/text.h"
#include "init/sys/bulk/pacer.h"
#include "init/sys/kernel/file_access.h"
#include "init/upgrade/sha256.h"

namespace steppe::registry {
namespace {

using archive::TarEntry;
using kernel::Fd;

constexpr std::string_view kWhiteout = ".wh.", kOpaque = ".wh..wh..opq", kAufsOwn = ".wh..wh.";
constexpr uint64_t kBetweenDiskChecks = 4 << 20;
constexpr size_t kMaxLayerDevices = 1024;
constexpr size_t kMaxNameBytes = 256 << 20;  // of the directories that are remembered until the end

Fd open_in_root(const Fd& root, const std::string& path) {
  open_how how{.flags = O_RDONLY | O_DIRECTORY | O_CLOEXEC, .resolve = RESOLVE_IN_ROOT | RESOLVE_NO_MAGICLINKS};
  for (int tries = 0;; ++tries) {
    Fd fd(static_cast<int>(::syscall(SYS_openat2, root.get(), path.empty() ? "." : path.c_str(), &how, sizeof how)));
    // A rename or mount anywhere on the machine makes a walk through ".." say EAGAIN.
    if (fd || errno != EAGAIN || tries == 100) return fd;
  }
}

std::pair<std::string, std::string> parent_and_leaf(const std::string& path) {
  const size_t slash = path.rfind('/');
  if (slash == std::string::npos) return {"", path};
  return {path.substr(0, slash), path.substr(slash + 1)};
}

// Gives back the bytes that were read to look at them, and then the rest.
class Rewound final : public archive::ByteSource {
 public:
  Rewound(std::string first, archive::ByteSource& rest) : first_(std::move(first)), head_(first_), rest_(rest) {}
  Result<size_t> read(ByteSpan into) override {
    STEPPE_TRY(const size_t n, head_.read(into));
    return n > 0 ? n : rest_.read(into);
  }

 private:
  std::string first_;
  archive::MemorySource head_;
  archive::ByteSource& rest_;
};

class Decompressed final : public archive::ByteSource {
 public:
  Decompressed(const std::string& first, archive::ByteSource& rest)
      : raw_(first, rest), plain_(archive::decompress(raw_, archive::detect_compression(first))) {}
  Result<size_t> read(ByteSpan into) override { return plain_->read(into); }

 private:
  Rewound raw_;
  std::unique_ptr<archive::ByteSource> plain_;
};

// Digests and counts.
class Digesting final : public archive::ByteSource {
 public:
  Digesting(archive::ByteSource& from, Bytes limit) : from_(from), limit_(limit) {}
  Result<size_t> read(ByteSpan into) override {
    STEPPE_TRY(const size_t n, from_.read(into));
    sum_.add(into.first(n));
    total_ += n;
    if (total_ > limit_.count) return {Code::kInvalid, std::format("it unpacks to more than {} bytes", limit_.count)};
    return n;
  }
  // What follows the end of the tar counts too.
  Result<std::string> finish() {
    std::vector<std::byte> rest(64 << 10);
    limit_.count = std::min(limit_.count, total_ + Bytes::mib(16).count);
    for (size_t n = 1; n > 0;) {
      STEPPE_TRY(n, read(rest));
    }
    STEPPE_TRY(const upgrade::Digest digest, sum_.finish());
    return "sha256:" + hex(digest);
  }

 private:
  archive::ByteSource& from_;
  Bytes limit_;
  upgrade::Sha256 sum_;
  uint64_t total_ = 0;
};

class LayerSink final : public archive::TarSink {
 public:
  LayerSink(const Fd& root, Bytes keep_free, Unpacked& out) : root_(root), keep_free_(keep_free), out_(out) {}

  Result<> begin(const TarEntry& entry) override {
    STEPPE_TRY_VOID(count(4096));
    if (entry.name.empty()) return {};
    return place(entry).wrap(to_utf8(entry.name.substr(0, 200)));
  }

  Result<> data(ByteView bytes) override {
    if (!file_) return {};
    STEPPE_TRY_VOID(count(bytes.size()));
    return bulk::write(file_, "the layer", bytes);
  }

  Result<> hole(uint64_t size) override {
    if (!file_) return {};
    const off_t end = ::lseek(file_.get(), static_cast<off_t>(size), SEEK_CUR);
    if (end < 0 || ::ftruncate(file_.get(), end) != 0) return Error::from_errno(errno, "extend a sparse file");
    return {};
  }

  Result<> end(const TarEntry& entry) override {
    if (!file_) return {};
    STEPPE_TRY_VOID(set_attributes(file_, entry).wrap(to_utf8(entry.name.substr(0, 200))));
    return bulk::close(file_, "the layer");
  }

  // Making entries has changed the directories' times.
  void finish() {
    for (const auto& [path, seconds] : directories_) {
      const timespec times[] = {{seconds, 0}, {seconds, 0}};
      if (const Fd fd = open_in_root(root_, path)) (void)::futimens(fd.get(), times);
    }
    if (devices_ > 0) out_.notes.push_back(std::format("{} device nodes outside /dev were left out", devices_));
    if (acls_left_out_ > 0)
      out_.notes.push_back(std::format("{} ACLs without numeric ids were left out", acls_left_out_));
  }

 private:
  Result<> count(uint64_t bytes) {
    unchecked_ += bytes;
    if (unchecked_ < kBetweenDiskChecks) return {};
    unchecked_ = 0;
    STEPPE_TRY(const kernel::FileSystemUsage disk, kernel::file_system_usage(root_));
    if (disk.available >= std::min(keep_free_.count, disk.total / 10) + kBetweenDiskChecks) return {};
    return {Code::kExhausted, std::format("the disk is full: {} MiB are left", disk.available >> 20)};
  }

  // A parent without an entry of its own is root's, with mode 0755.
  Result<Fd> open_directory(const std::string& path) {
    if (Fd fd = open_in_root(root_, path)) return fd;
    if (errno != ENOENT || path.empty()) return Error::from_errno(errno, "open its directory");
    const auto [parent, leaf] = parent_and_leaf(path);
    STEPPE_TRY(const Fd above, open_directory(parent));
    STEPPE_TRY_VOID(count(4096));
    if (::mkdirat(above.get(), leaf.c_str(), 0755) != 0) return Error::from_errno(errno, "make its directory");
    if (Fd fd = open_in_root(root_, path)) return fd;
    return Error::from_errno(errno, "open its directory");
  }

  Result<> remember(std::string_view path) {
    remembered_ += path.size() + 64;
    if (remembered_ > kMaxNameBytes) return {Code::kInvalid, "the layer has too many directories"};
    return {};
  }

  Result<> set_attributes(const Fd& fd, const TarEntry& entry) {
    // In this order: a change of owner clears set-id bits and capabilities.
    if (::fchown(fd.get(), entry.uid, entry.gid) != 0) return Error::from_errno(errno, "set its owner");
    if (::fchmod(fd.get(), entry.mode) != 0) return Error::from_errno(errno, "set its mode");
    if (entry.acl_fault) ++acls_left_out_;
    for (const auto& [name, value] : entry.attributes) {
      const bool kept = name == "security.capability" || name.starts_with("system.posix_acl_") ||
                        (name.starts_with("user.") && !name.starts_with("user.overlay."));
      if (kept && ::fsetxattr(fd.get(), name.c_str(), value.data(), value.size(), 0) != 0 && errno != EOPNOTSUPP) {
        return Error::from_errno(errno, "set its extended attributes");
      }
    }
    const timespec times[] = {{entry.modified_s, 0}, {entry.modified_s, 0}};
    (void)::futimens(fd.get(), times);
    return {};
  }

  // A whiteout hides what lower layers have, wherever it stands in the tar.
  Result<> hide(const std::string& parent, const std::string& leaf) {
    STEPPE_TRY_VOID(remember(parent));
    if (leaf == kOpaque) out_.opaque.push_back(parent);
    const std::string hidden = leaf.substr(kWhiteout.size());
    if (leaf.starts_with(kAufsOwn) || hidden.empty() || hidden == "." || hidden == "..") return {};
    if (::mknodat(parent_.get(), hidden.c_str(), S_IFCHR, 0) == 0) return {};
    struct stat st;
    if (errno != EEXIST || ::fstatat(parent_.get(), hidden.c_str(), &st, AT_SYMLINK_NOFOLLOW) != 0) {
      return Error::from_errno(errno, "make a whiteout");
    }
    if (S_ISDIR(st.st_mode)) out_.opaque.push_back(parent + "/" + hidden);
    return {};
  }

  // Returns 0, or -1 with errno.
  Result<int> create(const TarEntry& entry, const char* leaf) {
    const int parent = parent_.get();
    switch (entry.type) {
      case '5': return ::mkdirat(parent, leaf, 0755);
      case '2': return ::symlinkat(entry.link.c_str(), parent, leaf);
      case '6': return ::mknodat(parent, leaf, S_IFIFO | (entry.mode & 0777), 0);
      case '1': {
        STEPPE_TRY(const std::string existing, archive::name_in_archive(entry.link));
        const auto [directory, name] = parent_and_leaf(existing);
        const Fd from = open_in_root(root_, directory);
        const int linked = from ? ::linkat(from.get(), name.c_str(), parent, leaf, 0) : -1;
        if (linked != 0 && errno == ENOENT)
          return {Code::kInvalid, "it is a hard link to a file that is not in this layer"};
        return linked;
      }
      default: {
        const open_how how{.flags = O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, .mode = 0600};
        file_ = Fd(static_cast<int>(::syscall(SYS_openat2, parent, leaf, &how, sizeof how)));
        return file_ ? 0 : -1;
      }
    }
  }

  // A later entry replaces an earlier one, but a directory stays under a directory's entry.
  Result<> replace(const TarEntry& entry, const std::string& leaf) {
    struct stat st;
    if (::fstatat(parent_.get(), leaf.c_str(), &st, AT_SYMLINK_NOFOLLOW) != 0)
      return Error::from_errno(errno, "look at it");
    if (entry.type == '5' && S_ISDIR(st.st_mode)) return {};
    if (entry.type == '5' && S_ISCHR(st.st_mode)) out_.opaque.push_back(entry.name);
    STEPPE_TRY(Fd directory, parent_.duplicate());
    STEPPE_TRY_VOID(kernel::Beneath(std::move(directory), "the layer").remove_tree(leaf));
    parent_path_.reset();
    STEPPE_TRY(const int made, create(entry, leaf.c_str()));
    return made == 0 ? Result<>() : Error::from_errno(errno, "make it");
  }

  Result<> place_device(TarEntry entry) {
    if (entry.name.starts_with("dev/")) return {};  // the container's own /dev covers those

    // To overlayfs, device 0 is a whiteout.
    const dev_t number = makedev(entry.device_major, entry.device_minor);
    if (number == 0 || out_.devices.size() == kMaxLayerDevices) {
      ++devices_;
      return {};
    }

    out_.devices.push_back({entry.name, entry.type == '4', number});
    entry.type = '6';
    return place(entry);
  }

  Result<> place(const TarEntry& entry) {
    if (entry.type == '3' || entry.type == '4') return place_device(entry);
    if (entry.type == '?') return {Code::kInvalid, "it is of an unknown type"};
    const auto [parent, leaf] = parent_and_leaf(entry.name);
    if (parent != parent_path_) {
      STEPPE_TRY(parent_, open_directory(parent));
      parent_path_ = parent;
    }
    if (leaf.starts_with(kWhiteout)) return hide(parent, leaf);
    STEPPE_TRY(const int made, create(entry, leaf.c_str()));
    if (made != 0 && errno != EEXIST) return Error::from_errno(errno, "make it");
    if (made != 0) STEPPE_TRY_VOID(replace(entry, leaf));
    if (entry.type == '5') {
      STEPPE_TRY_VOID(remember(entry.name));
      directories_.emplace_back(entry.name, entry.modified_s);
      return set_attributes(open_in_root(parent_, leaf), entry);
    }
    if (entry.type == '2' || entry.type == '6') {
      const timespec times[] = {{entry.modified_s, 0}, {entry.modified_s, 0}};
      if (::fchownat(parent_.get(), leaf.c_str(), entry.uid, entry.gid, AT_SYMLINK_NOFOLLOW) != 0) {
        return Error::from_errno(errno, "set its owner");
      }
      (void)::utimensat(parent_.get(), leaf.c_str(), times, AT_SYMLINK_NOFOLLOW);
    }
    return {};
  }

  const Fd& root_;
  Bytes keep_free_;
  Unpacked& out_;
  std::optional<std::string> parent_path_;
  Fd parent_, file_;
  std::vector<std::pair<std::string, int64_t>> directories_;
  uint64_t unchecked_ = kBetweenDiskChecks, devices_ = 0, acls_left_out_ = 0, remembered_ = 0;
};

}  // namespace

Result<std::unique_ptr<archive::ByteSource>> decompress_by_content(archive::ByteSource& from) {
  std::string first(8, '\0');
  size_t have = 0;
  for (size_t n = 1; n > 0 && have < first.size(); have += n) {
    STEPPE_TRY(n, from.read(std::as_writable_bytes(std::span(first)).subspan(have)));
  }
  first.resize(have);
  return std::unique_ptr<archive::ByteSource>(std::make_unique<Decompressed>(first, from));
}

Result<Unpacked> unpack_layer(archive::ByteSource& from, const Fd& root, const LayerLimits& limits) {
  STEPPE_TRY(const auto plain, decompress_by_content(from));
  Digesting source(*plain, limits.archive.bytes);
  Unpacked out;
  LayerSink sink(root, limits.keep_free, out);
  STEPPE_TRY_VOID(archive::read_tar(source, sink, limits.archive));
  sink.finish();
  STEPPE_TRY(out.diff_id, source.finish());
  return out;
}

Result<> mark_opaque(const Fd& root, const std::string& directory) {
  const Fd fd = open_in_root(root, directory);
  if (!fd && (errno == ENOENT || errno == ENOTDIR)) return {};  // a later entry has replaced it
  if (!fd || ::fsetxattr(fd.get(), "trusted.overlay.opaque", "y", 1, 0) != 0 || ::fsync(fd.get()) != 0) {
    return Error::from_errno(errno, "mark a directory of the layer as opaque");
  }
  return {};
}

Result<> make_device(const Fd& root, const LayerDevice& device) {
  const auto [parent, leaf] = parent_and_leaf(device.path);
  const Fd directory = open_in_root(root, parent);
  struct stat st;
  // A later entry may have replaced it.
  if (::fstatat(directory.get(), leaf.c_str(), &st, AT_SYMLINK_NOFOLLOW) != 0 || !S_ISFIFO(st.st_mode)) return {};

  if (::unlinkat(directory.get(), leaf.c_str(), 0) != 0 ||
      ::mknodat(directory.get(), leaf.c_str(), device.block ? S_IFBLK : S_IFCHR, device.number) != 0 ||
      ::fchownat(directory.get(), leaf.c_str(), st.st_uid, st.st_gid, AT_SYMLINK_NOFOLLOW) != 0 ||
      ::fchmodat(directory.get(), leaf.c_str(), st.st_mode & 0777, 0) != 0 || ::fsync(directory.get()) != 0) {
    // In a user namespace no node can be made, and Docker leaves them out too.
    if (errno != EPERM) return Error::from_errno(errno, "make the device node " + to_utf8(device.path));
  }
  return {};
}

}  // namespace steppe::registry
