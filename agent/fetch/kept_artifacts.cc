#include "agent/fetch/kept_artifacts.h"

#include <fcntl.h>
#include <sys/stat.h>

#include <algorithm>
#include <format>
#include <mutex>

#include "agent/fetch/artifact_child.h"
#include "agent/lib/sigv4/signer.h"
#include "init/base/or_default.h"
#include "init/base/text.h"
#include "init/sys/kernel/file_access.h"

namespace steppe::client {
namespace {

constexpr const char* kKeptDirectory = "/.artifacts";
constexpr Duration kKeptLifetime = std::chrono::days(7), kFaultLifetime = std::chrono::hours(1);
constexpr uint64_t kKeptDiskShare = 10, kNearlyFullShare = 20;
constexpr Bytes kNearlyFull = Bytes::gib(1), kLargestNote = Bytes::kib(8);

// Keeps a file and its note together.
std::mutex kept_names;

// A weak checksum can be forged, so it finds only what has come from the same address.
std::string key_of_artifact(const ArtifactPlan& plan, const ArtifactFetcher::Request& request) {
  if (plan.has_strong_checksum()) return sigv4::sha256_hex(request.space + '\0' + plan.checksum);

  const ArtifactFetcher::Request source{
      .source = request.source, .options = request.options, .headers = request.headers, .insecure = request.insecure};
  return sigv4::sha256_hex(request.space + '\0' + ArtifactOrder{source}.encode());
}

struct KeptFile {
  std::string key;
  std::vector<std::string> names = {};  // of all its entries
  std::vector<std::pair<std::string, uint64_t>> users = {};  // instances and versions
  uint64_t size = 0;
  int64_t used_ns = 0;
};

// The longest unused comes first. A fault counts as a file of its own.
Result<std::vector<KeptFile>> list_kept(const kernel::Beneath& directory) {
  STEPPE_TRY(const auto entries, directory.list(""));
  std::vector<KeptFile> files;
  for (const kernel::DirectoryEntry& entry : entries) {
    const std::vector<std::string_view> parts = split(entry.name, '.');
    if (files.empty() || files.back().key != parts[0]) files.push_back({std::string(parts[0])});

    KeptFile& file = files.back();
    const kernel::FileInfo info = or_default(directory.stat(entry.name));
    file.names.push_back(entry.name);
    file.size += info.size.count;
    file.used_ns = std::max(file.used_ns, info.modified_ns);
    if (parts.size() == 3) file.users.emplace_back(parts[1], parse_uint(parts[2]).value_or(0));
  }
  std::ranges::stable_sort(files, {}, &KeptFile::used_ns);
  return files;
}

Result<> remove_kept(const kernel::Beneath& directory, const KeptFile& file) {
  for (const std::string& name : file.names) STEPPE_TRY_VOID(directory.remove_tree(name));
  return {};
}

// Those that no instance uses go first.
Result<> trim_kept(const kernel::Beneath& directory, uint64_t limit) {
  STEPPE_TRY(std::vector<KeptFile> files, list_kept(directory));
  std::ranges::stable_partition(files, [](const KeptFile& file) { return file.users.empty(); });

  uint64_t total = 0;
  for (const KeptFile& file : files) total += file.size;
  for (const KeptFile& file : files) {
    if (total <= limit) break;
    STEPPE_TRY_VOID(remove_kept(directory, file));
    total -= file.size;
  }
  return {};
}

// An update in place changes an allocation's version and fetches nothing. So the version that has worked runs the files
// of the last one up to it that has fetched any.
Result<> drop_past_users(const kernel::Beneath& directory, const KeptArtifact::Instances& instances,
                         std::vector<KeptFile>& files) {
  std::map<std::string, uint64_t> oldest_needed;
  for (const KeptFile& file : files) {
    for (const auto& [instance, version] : file.users) {
      const auto found = instances.find(instance);
      if (found != instances.end() && found->second && version <= *found->second)
        oldest_needed[instance] = std::max(oldest_needed[instance], version);
    }
  }

  for (KeptFile& file : files) {
    for (const auto& [instance, version] : std::exchange(file.users, {})) {
      if (instances.contains(instance) && version >= oldest_needed[instance]) {
        file.users.emplace_back(instance, version);
        continue;
      }
      STEPPE_TRY_VOID(directory.remove_tree(std::format("{}.{}.{}", file.key, instance, version)));
    }
  }
  return {};
}

}  // namespace

KeptArtifact::KeptArtifact(std::string alloc_dir, const ArtifactPlan& plan, const ArtifactFetcher::Request& request)
    : alloc_dir_(std::move(alloc_dir)), key_(key_of_artifact(plan, request)) {
  use_name_ = std::format("{}.{}.{}", key_, request.instance, request.job_version);
  fault_name_ = sigv4::sha256_hex(use_name_ + ArtifactOrder{request}.encode()) + ".fault";
}

KeptArtifact::Found KeptArtifact::find(WallTime now) const {
  const auto directory = kernel::Beneath::at(alloc_dir_ + kKeptDirectory);
  if (!directory.ok()) return {};

  const std::lock_guard lock(kept_names);
  Found found;
  if (Result<kernel::Fd> file = directory->open_file(key_); file.ok()) {
    found.file = *std::move(file);
    found.note = directory->read(key_ + ".note", kLargestNote).value_or("");
  }

  const auto fault = directory->stat(fault_name_);
  if (fault.ok() && std::chrono::abs(now - WallTime{fault->modified_ns}) < kFaultLifetime)
    found.fault_note = directory->read(fault_name_, kLargestNote).value_or("");
  return found;
}

Result<> KeptArtifact::keep(const ArtifactNote& note, const PartialDownload& download) const {
  if (!note.is_kept && !note.fault) return {};
  STEPPE_TRY(const kernel::Beneath top, kernel::Beneath::at(alloc_dir_));
  STEPPE_TRY_VOID(top.make_directories(kKeptDirectory + 1, 0700));
  STEPPE_TRY(const kernel::Beneath directory, top.sub(kKeptDirectory + 1));

  const std::lock_guard lock(kept_names);
  const std::string text = note.encode();
  if (!note.is_kept) return directory.write(fault_name_, as_bytes(text), 0600);

  STEPPE_TRY(const kernel::Fd itself, directory.open_directory("."));
  STEPPE_TRY(const kernel::FileSystemUsage disk, kernel::file_system_usage(itself));
  const uint64_t limit = disk.total / kKeptDiskShare, size = download.arrived().count;
  STEPPE_TRY_VOID(directory.remove_tree(key_));
  if (size > limit) return {};

  STEPPE_TRY_VOID(trim_kept(directory, limit - size));
  STEPPE_TRY_VOID(directory.write(key_ + ".note", as_bytes(text), 0600));
  return download.move_to(directory, key_);
}

// Without the record, the file is only collected sooner.
void KeptArtifact::note_use() const {
  const auto directory = kernel::Beneath::at(alloc_dir_ + kKeptDirectory);
  const std::lock_guard lock(kept_names);
  if (!directory.ok() || !directory->stat(key_).ok()) return;

  (void)::utimensat(directory->fd(), (key_ + ".note").c_str(), nullptr, 0);
  (void)directory->open(use_name_, O_WRONLY | O_CREAT, 0600);
}

Result<> KeptArtifact::collect(const std::string& alloc_dir, const Instances& instances, double threshold,
                               WallTime now) {
  const auto directory = kernel::Beneath::at(alloc_dir + kKeptDirectory);
  if (!directory.ok()) return {};
  STEPPE_TRY(const kernel::Fd itself, directory->open_directory("."));

  const std::lock_guard lock(kept_names);
  STEPPE_TRY(std::vector<KeptFile> files, list_kept(*directory));
  STEPPE_TRY_VOID(drop_past_users(*directory, instances, files));
  std::ranges::stable_partition(files, [](const KeptFile& file) { return file.users.empty(); });

  for (const KeptFile& file : files) {
    STEPPE_TRY(const kernel::FileSystemUsage disk, kernel::file_system_usage(itself));
    const Duration unused_for = now - WallTime{file.used_ns};
    const bool is_nearly_full = disk.available < std::min(kNearlyFull.count, disk.total / kNearlyFullShare);

    bool goes = is_nearly_full || (file.users.empty() && (disk.used_percent > threshold || unused_for > kKeptLifetime));
    if (file.names.front().ends_with(".fault")) goes = unused_for > kFaultLifetime;
    if (goes) STEPPE_TRY_VOID(remove_kept(*directory, file));
  }
  return {};
}

}  // namespace steppe::client
