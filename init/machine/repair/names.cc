#include "init/machine/repair/names.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <deque>
#include <filesystem>
#include <format>

#include "init/base/text.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::repair {
namespace {

constexpr std::string_view kNamesHead = "steppe-names 1\n", kLostAndFound = "lost+found";
constexpr size_t kLongestPath = 400;
constexpr size_t kLargestListedDirectory = 500;  // A larger one would use up the room of all the others.

// Fails for a file that is gone, that has no time of birth, or that is a mount point.
Result<Name> identify_file(const kernel::Fd& directory, const std::string& name) {
  struct statx status{};
  if (::statx(directory.get(), name.c_str(), AT_SYMLINK_NOFOLLOW | AT_NO_AUTOMOUNT | AT_STATX_DONT_SYNC,
              STATX_INO | STATX_BTIME | STATX_MODE | STATX_UID | STATX_GID, &status) != 0)
    return Error::from_errno(errno, name);
  if ((status.stx_mask & STATX_BTIME) == 0 || (status.stx_attributes & STATX_ATTR_MOUNT_ROOT) != 0)
    return Error(Code::kUnsupported, name);

  const uint64_t born = static_cast<uint64_t>(status.stx_btime.tv_sec) * 1'000'000'000 + status.stx_btime.tv_nsec;
  return Name{status.stx_ino, born, status.stx_mode & 07777U, status.stx_uid, status.stx_gid, name};
}

template <typename T>
bool shows_damage(const Result<T>& result) {
  return !result.ok() && std::ranges::contains(std::array{EIO, EUCLEAN, EBADMSG}, result.error().sys_errno());
}

// ext4 passes over a damaged block of a directory, and only counts it.
bool has_counted_errors(const kernel::Beneath& top) {
  const uint64_t device = top.stat("").value_or(kernel::FileInfo()).device;
  std::error_code failed;
  const std::filesystem::path block =
      std::filesystem::read_symlink(std::format("/sys/dev/block/{}:{}", major(device), minor(device)), failed);

  const std::string count = std::format("/sys/fs/ext4/{}/errors_count", block.filename().string());
  return trim(kernel::read_host_file(count).value_or("0")) != "0";
}

// xfs_repair removes a directory whose only block is damaged. `names` has a directory before what is in it.
Result<> remake_parents(const kernel::Beneath& top, const std::vector<Name>& names, const std::string& path) {
  for (const Name& parent : names) {
    if (!path.starts_with(parent.path + "/") || top.stat(parent.path).ok()) continue;

    STEPPE_TRY_VOID(top.make_directories(parent.path, 0700));
    STEPPE_TRY(const kernel::Fd made, top.open(parent.path, O_RDONLY | O_DIRECTORY));
    if (::fchown(made.get(), parent.uid, parent.gid) != 0 || ::fchmod(made.get(), parent.mode) != 0)
      return Error::from_errno(errno, "give back the owner of " + parent.path);
  }
  return {};
}

}  // namespace

Result<std::vector<Name>> collect_names(const kernel::Beneath& top, std::string_view skipped) {
  const Error damaged(Code::kCorrupt, "the file system is damaged");
  std::vector<Name> names;
  for (std::deque<std::string> pending{""}; !pending.empty() && names.size() < kMostNames; pending.pop_front()) {
    const std::string& parent = pending.front();
    const Result<kernel::Fd> directory = top.open_directory(parent);
    const Result<std::vector<kernel::DirectoryEntry>> entries = top.list(parent, kLargestListedDirectory);
    if (shows_damage(entries)) return damaged;
    if (!directory.ok() || !entries.ok()) continue;

    for (const kernel::DirectoryEntry& entry : *entries) {
      const std::string path = parent.empty() ? entry.name : std::format("{}/{}", parent, entry.name);
      if (path == kLostAndFound || path == skipped || path.size() > kLongestPath || path.contains('\n')) continue;
      Result<Name> file = identify_file(*directory, entry.name);
      if (shows_damage(file)) return damaged;
      if (!file.ok() || names.size() == kMostNames) continue;

      file->path = path;
      names.push_back(*std::move(file));
      const auto depth = static_cast<size_t>(std::ranges::count(path, '/')) + 1;
      if (entry.type == kernel::FileType::kDirectory && depth < kDeepestName) pending.push_back(path);
    }
  }

  if (has_counted_errors(top)) return damaged;
  return names;
}

std::string write_names(const std::vector<Name>& names) {
  std::string text(kNamesHead);
  for (const Name& name : names)
    text += std::format("{} {} {} {} {} {}\n", name.inode, name.born_ns, name.mode, name.uid, name.gid, name.path);
  return text;
}

std::vector<Name> read_names(std::string_view text) {
  std::vector<Name> names;
  if (!text.starts_with(kNamesHead)) return names;

  for (const std::string_view line : split(text, '\n')) {
    const std::vector<std::string_view> words = split(line, ' ');
    std::array<uint64_t, 5> numbers{};
    size_t read = 0, path_at = 0;
    for (; read < std::min(numbers.size(), words.size()); ++read) {
      const Result<uint64_t> number = parse_uint(words[read]);
      if (!number.ok()) break;
      numbers.at(read) = *number;
      path_at += words[read].size() + 1;
    }
    if (read < numbers.size() || path_at >= line.size() || names.size() == kMostNames) continue;

    const auto [inode, born, mode, uid, gid] = numbers;
    names.push_back({inode, born, static_cast<uint32_t>(mode), static_cast<uint32_t>(uid), static_cast<uint32_t>(gid),
                     std::string(line.substr(path_at))});
  }
  return names;
}

std::vector<std::string> list_lost_and_found(const kernel::Beneath& top) {
  std::vector<std::string> found;
  for (kernel::DirectoryEntry& entry :
       top.list(kLostAndFound, 1'000'000).value_or(std::vector<kernel::DirectoryEntry>()))
    found.push_back(std::move(entry.name));
  return found;
}

std::vector<std::string> restore_names(const kernel::Beneath& top, const std::vector<Name>& names) {
  std::vector<std::string> restored;
  const Result<kernel::Fd> directory = top.open_directory(kLostAndFound);
  if (!directory.ok()) return restored;

  for (const Name& name : names) {
    // e2fsck puts a '#' before the number, and xfs_repair does not.
    for (const char* mark : {"#", ""}) {
      const Result<Name> found = identify_file(*directory, std::format("{}{}", mark, name.inode));
      if (!found.ok() || found->inode != name.inode || found->born_ns != name.born_ns || top.stat(name.path).ok())
        continue;
      if (!remake_parents(top, names, name.path).ok()) continue;
      if (top.move(std::format("{}/{}", kLostAndFound, found->path), top, name.path).ok())
        restored.push_back(name.path);
    }
  }
  return restored;
}

}  // namespace steppe::repair
