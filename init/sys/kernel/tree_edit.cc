#include "init/sys/kernel/tree_edit.h"

#include <fcntl.h>
#include <sys/mount.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <climits>

#include "init/base/concat.h"
#include "init/sys/kernel/mounts.h"

namespace steppe::kernel {
namespace {

constexpr int kMaxTreeDepth = 200;  // each level holds descriptors
constexpr size_t kMaxDirectoryEntries = 1'000'000;
constexpr int kMaxDetachRounds = 16;  // mounts may be stacked on one place

bool is_directory(const Beneath& tree, const std::string& name) {
  const Result<FileInfo> info = tree.stat(name);
  return info.ok() && info->type == FileType::kDirectory;
}

Result<> merge_level(const Beneath& from, const Beneath& into, int depth) {
  if (depth > kMaxTreeDepth) return {Code::kExhausted, concat({from.name(), " is nested too deep"})};

  STEPPE_TRY(const std::vector<DirectoryEntry> entries, from.list("", kMaxDirectoryEntries));
  for (const DirectoryEntry& entry : entries) {
    if (is_directory(from, entry.name) && is_directory(into, entry.name)) {
      STEPPE_TRY(const Beneath source, from.sub(entry.name));
      STEPPE_TRY(const Beneath target, into.sub(entry.name));
      STEPPE_TRY_VOID(merge_level(source, target, depth + 1));
      continue;
    }

    STEPPE_TRY_VOID(remove_entry(into, entry.name));
    STEPPE_TRY_VOID(from.move(entry.name, into, entry.name));
  }
  return {};
}

Result<> list_level(const Beneath& tree, const std::string& prefix, size_t limit, std::vector<std::string>& out) {
  if (std::ranges::count(prefix, '/') > kMaxTreeDepth)
    return {Code::kExhausted, concat({tree.name(), " is nested too deep"})};

  STEPPE_TRY(const std::vector<DirectoryEntry> entries, tree.list(prefix, limit));
  for (const DirectoryEntry& entry : entries) {
    std::string path = prefix + entry.name;
    if (is_directory(tree, path)) STEPPE_TRY_VOID(list_level(tree, path + "/", limit, out));

    if (out.size() == limit) return {Code::kExhausted, concat({tree.name(), " holds too many files"})};
    out.push_back(std::move(path));
  }
  return {};
}

// As /proc/self/mountinfo spells it.
Result<std::string> host_path_of(const Beneath& tree) {
  std::array<char, PATH_MAX> buffer;
  const std::string link = concat({"/proc/self/fd/", std::to_string(tree.fd())});
  const ssize_t length = ::readlink(link.c_str(), buffer.data(), buffer.size());
  if (length < 0) return Error::from_errno(errno, concat({"find the path of ", tree.name()}));
  return std::string(buffer.data(), static_cast<size_t>(length));
}

Result<> detach_mount(const Beneath& tree, const std::string& path) {
  STEPPE_TRY(const Fd root, tree.open(path, O_PATH | O_NOFOLLOW));
  const std::string place = concat({"/proc/self/fd/", std::to_string(root.get())});

  // A recursive bind shares its submounts with the source: unmounting them here would unmount them there.
  if (::mount(nullptr, place.c_str(), nullptr, MS_REC | MS_PRIVATE, nullptr) != 0 ||
      ::umount2(place.c_str(), MNT_DETACH) != 0) {
    return Error::from_errno(errno, concat({"unmount ", tree.name(), "/", path}));
  }
  return {};
}

// Relative to `base`, without those that lie below another one of them.
Result<std::vector<std::string>> outermost_mounts(const std::string& base, std::string_view path) {
  STEPPE_TRY(const std::vector<MountEntry> mounts, read_mountinfo());
  const std::string top = concat({base, "/", path, "/"});
  std::vector<std::string> found;
  for (const MountEntry& mount : mounts) {
    const std::string point = mount.target + "/";
    if (point.starts_with(top)) found.push_back(point.substr(base.size() + 1));
  }
  std::ranges::sort(found);

  std::vector<std::string> outermost;
  for (const std::string& point : found) {
    if (outermost.empty() || !point.starts_with(outermost.back() + "/"))
      outermost.push_back(point.substr(0, point.size() - 1));
  }
  return outermost;
}

}  // namespace

Result<> remove_entry(const Beneath& tree, std::string_view path) {
  const size_t leaf_at = path.rfind('/') + 1;
  const Result<Fd> parent = tree.open_directory(path.substr(0, leaf_at));
  if (!parent.ok()) return parent.error().code() == Code::kNotFound ? Result<>() : parent.error();

  const std::string leaf(path.substr(leaf_at));
  if (::unlinkat(parent->get(), leaf.c_str(), 0) == 0 || errno == ENOENT) return {};
  if (errno == EISDIR && ::unlinkat(parent->get(), leaf.c_str(), AT_REMOVEDIR) == 0) return {};

  if (errno == ENOTEMPTY || errno == EEXIST)
    return {Code::kExists, concat({path, " is a directory that holds files, and is not replaced: move them away"})};
  return Error::from_errno(errno, concat({"remove ", tree.name(), "/", path}));
}

Result<> merge_tree(const Beneath& from, const Beneath& into) { return merge_level(from, into, 0); }

Result<std::vector<std::string>> list_tree(const Beneath& tree, size_t limit) {
  std::vector<std::string> out;
  STEPPE_TRY_VOID(list_level(tree, "", limit, out));
  return out;
}

Result<std::vector<std::string>> detach_mounts(const Beneath& tree, std::string_view path) {
  STEPPE_TRY(const std::string base, host_path_of(tree));
  std::vector<std::string> detached;
  for (int round = 0; round < kMaxDetachRounds; ++round) {
    STEPPE_TRY(const std::vector<std::string> points, outermost_mounts(base, path));
    if (points.empty()) return detached;

    for (const std::string& point : points) {
      STEPPE_TRY_VOID(detach_mount(tree, point));
      detached.push_back(concat({base, "/", point}));
    }
  }
  return {Code::kExhausted, concat({"too many mounts are stacked in ", tree.name(), "/", path})};
}

}  // namespace steppe::kernel
