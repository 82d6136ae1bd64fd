#include "agent/fetch/partial_downloads.h"

#include <fcntl.h>
#include <sys/file.h>

#include <map>
#include <mutex>

#include "agent/lib/sigv4/signer.h"
#include "init/sys/kernel/file_access.h"

namespace steppe::client {
namespace {

constexpr const char* kPartialDirectory = ".downloads";
constexpr const char* kMarkSuffix = ".mark";
constexpr Duration kPartialLifetime = std::chrono::days(7);
constexpr double kMaxUsedPercent = 80;

// Keeps a claim from opening one file before a removal and the other after it.
std::mutex partial_names;

Result<kernel::Fd> open_locked(const kernel::Beneath& directory, const std::string& name) {
  STEPPE_TRY(kernel::Fd file, directory.open(name, O_RDWR | O_CREAT, 0600));
  if (::flock(file.get(), LOCK_EX | LOCK_NB) != 0) return Error::from_errno(errno, "lock a partial download");
  return file;
}

}  // namespace

Result<PartialDownload> PartialDownload::claim(const std::string& parent, std::string_view key) {
  STEPPE_TRY(const kernel::Beneath top, kernel::Beneath::at(parent));
  STEPPE_TRY_VOID(top.make_directories(kPartialDirectory, 0700));
  STEPPE_TRY(kernel::Beneath directory, top.sub(kPartialDirectory));

  const std::lock_guard lock(partial_names);
  PartialDownload held(std::move(directory), sigv4::sha256_hex(key));
  STEPPE_TRY(held.data_, open_locked(held.directory_, held.name_));
  STEPPE_TRY(held.mark_, held.directory_.open(held.name_ + kMarkSuffix, O_RDWR | O_CREAT, 0600));
  return held;
}

void PartialDownload::offer_to(io::SpawnOptions& child) const {
  child.descriptors.emplace_back(data_.get(), kPartialDataFd);
  child.descriptors.emplace_back(mark_.get(), kPartialMarkFd);
}

Result<PartialFile> PartialDownload::open(const Clock& clock) const {
  STEPPE_TRY(kernel::Fd data, data_.duplicate());
  STEPPE_TRY(kernel::Fd mark, mark_.duplicate());
  return PartialFile::open(clock, std::move(data), std::move(mark));
}

Bytes PartialDownload::arrived() const {
  const auto info = kernel::stat_fd(data_, name_);
  return info.ok() ? info->size : Bytes();
}

Result<> PartialDownload::move_to(const kernel::Beneath& directory, const std::string& name) const {
  const std::lock_guard lock(partial_names);
  STEPPE_TRY_VOID(directory_.remove_tree(name_ + kMarkSuffix));
  return directory_.move(name_, directory, name);
}

// What cannot be removed now goes with a later trim().
void PartialDownload::remove(const std::string& name) const {
  if (directory_.remove_tree(name + kMarkSuffix).ok()) (void)directory_.remove_tree(name);
}

Result<> PartialDownload::trim(WallTime now) const {
  STEPPE_TRY(const auto entries, directory_.list(""));
  std::multimap<int64_t, std::string> by_age;
  for (const kernel::DirectoryEntry& entry : entries) {
    if (entry.name.ends_with(kMarkSuffix)) continue;

    STEPPE_TRY(const kernel::FileInfo info, directory_.stat(entry.name));
    by_age.emplace(info.modified_ns, entry.name);
  }

  for (const auto& [modified, name] : by_age) {
    STEPPE_TRY(const kernel::FileSystemUsage disk, kernel::file_system_usage(data_));
    if (disk.used_percent <= kMaxUsedPercent && now - WallTime{modified} < kPartialLifetime) break;
    if (open_locked(directory_, name).ok()) remove(name);
  }
  return {};
}

io::Task<void> PartialDownload::finish(io::Loop& loop, Result<> outcome) const {
  const Code code = outcome.ok() ? Code::kInvalid : outcome.error().code();
  const bool may_go_on = code != Code::kInvalid && code != Code::kCorrupt && code != Code::kExhausted;

  (void)co_await io::run_blocking(loop, [&, now = loop.wall()] {
    const std::lock_guard lock(partial_names);
    const Result<kernel::FileInfo> mark = kernel::stat_fd(mark_, "a partial download");
    if (!may_go_on || !mark.ok() || mark->size.count == 0) remove(name_);
    return trim(now);
  });
}

}  // namespace steppe::client
