#include "agent/content/sharing/offered_files.h"

#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>

#include "agent/lib/content_names/shared_name.h"
#include "agent/os/images/store_files.h"
#include "init/base/text.h"
#include "init/upgrade/sha256.h"

namespace steppe::content {
namespace {

constexpr std::string_view kAboutSuffix = ".about";

std::string entry_name(const schema::SharedFile& file) { return hex(upgrade::sha256(as_bytes(shared_name(file)))); }

struct FoundEntry {
  schema::SharedFile file;
  std::string name;
  WallTime offered_at;
  bool is_layer = false;
};

void remove_entry(const kernel::Beneath& directory, const std::string& name) {
  (void)directory.remove_tree(name);
  (void)directory.remove_tree(name + std::string(kAboutSuffix));
}

std::optional<FoundEntry> read_entry(const kernel::Beneath& directory, const std::string& name) {
  const Result<std::string> about = directory.read(name + std::string(kAboutSuffix), Bytes::kib(4));
  const Result<kernel::FileInfo> itself = directory.stat(name);
  struct stat target{};
  if (!about.ok() || !itself.ok() || ::fstatat(directory.fd(), name.c_str(), &target, 0) != 0) return std::nullopt;

  FoundEntry found{{}, name, WallTime{itself->modified_ns}, itself->type == kernel::FileType::kFile};
  if (!found.file.ParseFromString(*about) || entry_name(found.file) != name) return std::nullopt;
  found.file.set_size(static_cast<uint64_t>(target.st_size));
  return found;
}

}  // namespace

Result<kernel::Beneath> OfferedFiles::describe(const schema::SharedFile& file) const {
  STEPPE_TRY(kernel::Beneath directory, images::open_directory(directory_));
  const std::string name = entry_name(file);
  remove_entry(directory, name);
  STEPPE_TRY_VOID(directory.write(name + std::string(kAboutSuffix), as_bytes(file.SerializeAsString()), 0600));
  return directory;
}

Result<> OfferedFiles::link(const schema::SharedFile& file, const std::string& path) const {
  STEPPE_TRY(const kernel::Beneath directory, describe(file));
  if (::symlinkat(path.c_str(), directory.fd(), entry_name(file).c_str()) == 0) return {};
  return Error::from_errno(errno, "offer " + path);
}

// After a power cut, neighbours must not get other bytes than those that were checked.
Result<> OfferedFiles::keep(const schema::SharedFile& file, const client::PartialDownload& partial) const {
  STEPPE_TRY(const kernel::Beneath directory, describe(file));
  STEPPE_TRY(const kernel::Fd data, partial.open_for_reading());
  if (::fdatasync(data.get()) != 0) return Error::from_errno(errno, "sync " + file.digest());
  return partial.move_to(directory, entry_name(file));
}

std::vector<OfferedFiles::Entry> OfferedFiles::sweep(WallTime now) const {
  const Result<kernel::Beneath> directory = kernel::Beneath::at(directory_);
  if (!directory.ok()) return {};

  std::vector<FoundEntry> found;
  for (const kernel::DirectoryEntry& entry : directory->list("").value_or(std::vector<kernel::DirectoryEntry>())) {
    const std::string name = entry.name.substr(0, entry.name.find('.'));
    if (!found.empty() && found.back().name == name) continue;
    if (std::optional<FoundEntry> read = read_entry(*directory, name)) found.push_back(*std::move(read));
    else (void)directory->remove_tree(entry.name);
  }
  std::ranges::sort(found, {}, [](const FoundEntry& entry) { return entry.offered_at.unix_ns; });

  const auto is_crowded = [this] {
    const Result<kernel::FileSystemUsage> disk = images::usage_of(directory_);
    return !disk.ok() || disk->used_percent > max_used_percent_;
  };
  std::vector<Entry> entries;
  for (size_t left = found.size(); FoundEntry & entry : found) {
    const bool is_surplus = left-- > kMaxHeldFiles;
    if (is_surplus || (entry.is_layer && (now - entry.offered_at > kLayerKept || is_crowded())))
      remove_entry(*directory, entry.name);
    else entries.push_back({std::move(entry.file), directory_ + "/" + entry.name});
  }
  std::ranges::reverse(entries);
  return entries;
}

}  // namespace steppe::content
