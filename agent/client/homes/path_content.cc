#include "agent/client/homes/path_content.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <format>
#include <functional>
#include <map>
#include <optional>

#include "init/sys/kernel/fd.h"
#include "init/upgrade/sha256.h"

namespace steppe::client {
namespace {

constexpr int kMaxEntriesWithoutFiles = 256;
constexpr size_t kDigestBufferBytes = size_t{64} << 10;

using SmallTree = std::map<std::string, struct stat>;  // by the rest of the path after the tree's own

bool is_left_by_running_program(const std::filesystem::directory_entry& entry) {
  std::error_code failure;
  const std::filesystem::path extension = entry.path().extension();
  return extension == ".pid" || extension == ".lock" || std::filesystem::is_other(entry.symlink_status(failure));
}

std::optional<SmallTree> list_small_tree(const std::string& path) {
  SmallTree tree;
  uint64_t bytes = 0;
  const auto add = [&](const std::string& entry) {
    struct stat& found = tree[entry.substr(path.size())];
    if (::lstat(entry.c_str(), &found) != 0) return false;
    if (S_ISREG(found.st_mode)) bytes += static_cast<uint64_t>(found.st_size);

    const bool plain = S_ISREG(found.st_mode) || S_ISDIR(found.st_mode) || S_ISLNK(found.st_mode);
    return plain && bytes <= kMaxDigestedBytes.count && tree.size() <= kMaxDigestedEntries;
  };
  if (!add(path)) return std::nullopt;
  if (!S_ISDIR(tree.begin()->second.st_mode)) return tree;

  std::error_code failure;
  for (std::filesystem::recursive_directory_iterator at(path, failure), end; !failure && at != end;
       at.increment(failure)) {
    if (!add(at->path().string())) return std::nullopt;
  }
  if (failure) return std::nullopt;
  return tree;
}

// A task may replace the file meanwhile, so only the one that was listed is read.
bool digest_file(const std::string& path, const struct stat& listed, upgrade::Sha256& digest) {
  const kernel::Fd file(::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK | O_NOCTTY));
  struct stat opened{};
  if (!file || ::fstat(file.get(), &opened) != 0) return false;
  if (opened.st_dev != listed.st_dev || opened.st_ino != listed.st_ino) return false;

  std::string buffer(kDigestBufferBytes, '\0');
  for (auto left = static_cast<size_t>(listed.st_size); left > 0;) {
    const ssize_t got = ::read(file.get(), buffer.data(), std::min(left, buffer.size()));
    if (got <= 0) return false;
    digest.add(as_bytes(std::string_view(buffer.data(), static_cast<size_t>(got))));
    left -= static_cast<size_t>(got);
  }
  return true;
}

}  // namespace

bool holds_files(const std::string& path) {
  std::error_code failure;
  const std::filesystem::file_status status = std::filesystem::status(path, failure);
  if (!std::filesystem::is_directory(status)) return status.type() != std::filesystem::file_type::not_found;

  int seen = 0;
  for (std::filesystem::recursive_directory_iterator at(path, failure), end; !failure && at != end;
       at.increment(failure)) {
    if (++seen > kMaxEntriesWithoutFiles) return true;
    std::error_code vanished;
    if (!std::filesystem::is_directory(at->symlink_status(vanished)) && !is_left_by_running_program(*at)) return true;
  }
  return static_cast<bool>(failure);
}

std::string content_digest(const std::string& path) {
  const std::optional<SmallTree> tree = list_small_tree(path);
  if (!tree) return "";

  upgrade::Sha256 digest;
  for (const auto& [name, found] : *tree) {
    std::error_code failure;
    const std::string target =
        S_ISLNK(found.st_mode) ? std::filesystem::read_symlink(path + name, failure).string() : std::string();
    const std::string head = std::format("{}:{} {:o} {}:{} {}\n", name.size(), name, found.st_mode & S_IFMT,
                                         target.size(), target, S_ISREG(found.st_mode) ? found.st_size : 0);
    digest.add(as_bytes(std::string_view(head)));
    if (failure || (S_ISREG(found.st_mode) && !digest_file(path + name, found, digest))) return "";
  }

  const Result<upgrade::Digest> sum = digest.finish();
  return sum.ok() ? hex(*sum) : "";
}

uint64_t content_stamp(const std::string& path) {
  const std::optional<SmallTree> tree = list_small_tree(path);
  if (!tree) return 0;

  std::string all;
  for (const auto& [name, found] : *tree)
    all +=
        std::format("{} {} {} {}.{}\n", name, found.st_ino, found.st_size, found.st_ctim.tv_sec, found.st_ctim.tv_nsec);
  return std::hash<std::string>()(all) | 1U;
}

}  // namespace steppe::client
