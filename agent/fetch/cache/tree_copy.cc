#include "agent/fetch/cache/tree_copy.h"

#include <fcntl.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <unistd.h>

#include <format>

#include "init/sys/bulk/pacer.h"
#include "init/sys/kernel/tree_edit.h"
#include "init/sys/tree/file_content.h"

namespace steppe::client {
namespace {

using kernel::Beneath;
using kernel::DirectoryEntry;
using kernel::FileType;
using Entries = std::vector<DirectoryEntry>;

constexpr size_t kMaxEntriesOfDirectory = 10'000'000;
constexpr size_t kCopyStep = 16 << 20;

Error stopped() { return {Code::kCancelled, "the copy was stopped"}; }

Result<> copy_content(const kernel::Fd& from, const kernel::Fd& to, const std::string& name, uint64_t size,
                      const std::stop_token& stop) {
  for (off_t at = 0; std::cmp_less(at, size);) {
    if (stop.stop_requested()) return stopped();

    ssize_t count = ::copy_file_range(from.get(), &at, to.get(), nullptr, kCopyStep, 0);
    if (count < 0 && errno != ENOSPC) count = ::sendfile(to.get(), from.get(), &at, kCopyStep);  // between file systems
    if (count < 0) return Error::from_errno(errno, "write " + name);
    if (count == 0) return {Code::kCorrupt, std::format("the node's copy of {} has shrunk", name)};
    STEPPE_TRY_VOID(bulk::write_out(to, name, static_cast<uint64_t>(at - count), static_cast<uint64_t>(count)));
  }
  return {};
}

// Only the files of a Git checkout belong to another user than the agent's.
Result<> copy_owner(const kernel::FileInfo& of, const Beneath& into, const std::string& name) {
  if (of.uid == ::geteuid() || ::fchownat(into.fd(), name.c_str(), of.uid, of.gid, AT_SYMLINK_NOFOLLOW) == 0) return {};
  return Error::from_errno(errno, "change the owner of " + name);
}

Result<> copy_entry(const Beneath& from, const std::string& name, const Beneath& into, const std::stop_token& stop) {
  STEPPE_TRY(const kernel::FileInfo info, from.stat(name));
  if (info.type == FileType::kFile) {
    STEPPE_TRY(const kernel::Fd file, from.open_file(name));
    return copy_file(file, into, name, stop);
  }

  if (info.type == FileType::kDirectory) {
    STEPPE_TRY_VOID(into.make_directories(name, info.mode & 0777));
  } else {
    STEPPE_TRY(const std::string target, kernel::link_target(from, name));
    STEPPE_TRY_VOID(kernel::remove_entry(into, name));
    STEPPE_TRY_VOID(into.symlink(target, name));
  }
  return copy_owner(info, into, name);
}

Result<> link_entry(const Beneath& from, const DirectoryEntry& entry, const Beneath& into,
                    const std::stop_token& stop) {
  const char* name = entry.name.c_str();
  if (entry.type != FileType::kDirectory) {
    if (::linkat(from.fd(), name, into.fd(), name, 0) == 0) return {};
    STEPPE_TRY_VOID(kernel::remove_entry(into, entry.name));
    if (::linkat(from.fd(), name, into.fd(), name, 0) == 0) return {};
  }
  return copy_entry(from, entry.name, into, stop);
}

}  // namespace

Result<> for_each_directory(const Beneath& tree, const DirectoryVisitor& visit) {
  for (std::vector<std::string> waiting{""}; !waiting.empty();) {
    const std::string path = std::move(waiting.back());
    waiting.pop_back();

    STEPPE_TRY(const Beneath directory, tree.sub(path));
    STEPPE_TRY(Entries entries, directory.list("", kMaxEntriesOfDirectory));
    for (DirectoryEntry& entry : entries) {
      if (entry.type == FileType::kUnknown) {
        STEPPE_TRY(const kernel::FileInfo info, directory.stat(entry.name));
        entry.type = info.type;
      }
      if (entry.type == FileType::kDirectory) waiting.push_back(path + entry.name + "/");
    }
    STEPPE_TRY_VOID(visit(path, directory, entries));
  }
  return {};
}

Result<> copy_file(const kernel::Fd& from, const Beneath& into, const std::string& name, const std::stop_token& stop) {
  STEPPE_TRY(const kernel::FileInfo info, kernel::stat_fd(from, name));
  STEPPE_TRY_VOID(kernel::remove_entry(into, name));
  STEPPE_TRY(const kernel::Fd to, into.open(name, O_WRONLY | O_CREAT | O_EXCL | O_NOFOLLOW, 0600));

  Result<> copied = copy_content(from, to, name, info.size.count, stop);
  if (copied.ok() && ::fchmod(to.get(), info.mode & 0777) != 0) copied = Error::from_errno(errno, "chmod " + name);
  if (copied.ok()) copied = copy_owner(info, into, name);
  if (!copied.ok()) (void)kernel::remove_entry(into, name);
  return copied;
}

Result<> link_file(const kernel::Fd& from, const Beneath& into, const std::string& name, const std::stop_token& stop) {
  STEPPE_TRY_VOID(kernel::remove_entry(into, name));
  const std::string source = std::format("/proc/self/fd/{}", from.get());
  if (::linkat(AT_FDCWD, source.c_str(), into.fd(), name.c_str(), AT_SYMLINK_FOLLOW) == 0) return {};
  return copy_file(from, into, name, stop);
}

Result<> copy_tree(const Beneath& from, const Beneath& into, ExistingFiles existing, const std::stop_token& stop) {
  std::vector<std::string> added;
  const auto copy_level = [&](const std::string& path, const Beneath& source, const Entries& entries) -> Result<> {
    STEPPE_TRY(const Beneath target, into.sub(path));
    for (const DirectoryEntry& entry : entries) {
      if (stop.stop_requested()) return stopped();

      const Result<kernel::FileInfo> there = target.stat(entry.name);
      if (!there.ok() && path.empty()) added.push_back(entry.name);
      const bool is_merged = there.ok() && there->type == FileType::kDirectory && entry.type == FileType::kDirectory;
      if (is_merged || (there.ok() && existing == ExistingFiles::kKeep)) continue;
      STEPPE_TRY_VOID(copy_entry(source, entry.name, target, stop));
    }
    return {};
  };

  Result<> copied = for_each_directory(from, copy_level);
  if (copied.ok()) return copied;
  for (const std::string& name : added) (void)into.remove_tree(name);
  return copied;
}

Result<> link_tree(const Beneath& from, const Beneath& lower, const Beneath& upper, const std::stop_token& stop) {
  const auto link_level = [&](const std::string& path, const Beneath& source, const Entries& entries) -> Result<> {
    if (stop.stop_requested()) return stopped();
    STEPPE_TRY(const Beneath target, lower.sub(path));
    const Result<Beneath> above = upper.sub(path);

    for (const DirectoryEntry& entry : entries) {
      if (above.ok() && above->stat(entry.name).ok()) {
        const bool is_directory = entry.type == FileType::kDirectory;
        STEPPE_TRY_VOID(is_directory ? above->make_directories(entry.name, 0755)
                                     : kernel::remove_entry(*above, entry.name));
      }
      STEPPE_TRY_VOID(link_entry(source, entry, target, stop));
    }
    return {};
  };
  return for_each_directory(from, link_level);
}

}  // namespace steppe::client
