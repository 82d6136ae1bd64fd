#include "agent/logs/kept_logs.h"

#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <format>
#include <ranges>

#include "agent/fetch/cache/artifact_view.h"
#include "agent/logs/stream_files.h"
#include "init/base/ids.h"

namespace steppe::logs {
namespace {

constexpr uint64_t kDirectoriesBytes = 24 << 10;  // about what the directories and the record take
constexpr size_t kFilesAlwaysKept = 2;  // the newest may have just been begun

// Returns the file's size on disk; 0 if there is no such regular file.
Result<uint64_t> link_file(const kernel::Beneath& alloc, const std::string& path, const kernel::Beneath& allocs,
                           const std::string& draft) {
  const Result<kernel::FileInfo> info = alloc.stat(path);
  if (!info.ok() || info->type != kernel::FileType::kFile) return uint64_t{0};

  const std::string directory = path.substr(0, path.rfind('/')), name = path.substr(directory.size() + 1);
  STEPPE_TRY_VOID(allocs.make_directories(draft + "/" + directory, 0700));
  STEPPE_TRY(const kernel::Fd from, alloc.open_directory(directory));
  STEPPE_TRY(const kernel::Fd to, allocs.open_directory(draft + "/" + directory));

  if (::linkat(from.get(), name.c_str(), to.get(), name.c_str(), 0) != 0)
    return Error::from_errno(errno, "link " + path);
  return std::max(info->disk, info->size).count;
}

Result<std::vector<std::string>> files_to_keep(const kernel::Beneath& alloc, const schema::KeptOutputRecord& record,
                                               Bytes share) {
  std::vector<std::string> paths;
  uint64_t bytes = 0;
  for (const std::string& task : record.tasks()) {
    STEPPE_TRY(const std::vector<StreamFiles> streams, StreamFiles::list(alloc, task));
    if (streams[0].size() + streams[1].size() > 0) paths.push_back(task + "/private/log-times");

    for (const StreamFiles& stream : streams | std::views::reverse) {
      size_t taken = 0;
      for (const StreamFiles::File& file : stream.files() | std::views::reverse) {
        if (stream.size() == 0 || (taken >= kFilesAlwaysKept && bytes + file.size > share.count)) break;
        ++taken;
        bytes += file.size;
        paths.push_back(stream.log_path(file.number));
        paths.push_back(stream.times_path(file.number));
      }
    }
  }
  return paths;
}

Result<uint64_t> fill_draft(const kernel::Beneath& alloc, const std::vector<std::string>& paths,
                            const kernel::Beneath& allocs, const std::string& draft, schema::KeptOutputRecord record) {
  record.set_disk_bytes(kDirectoriesBytes);
  for (const std::string& path : paths) {
    STEPPE_TRY(const uint64_t bytes, link_file(alloc, path, allocs, draft));
    record.set_disk_bytes(record.disk_bytes() + bytes);
  }

  STEPPE_TRY_VOID(allocs.write(draft + "/about", as_bytes(record.SerializeAsString()), 0600));
  return record.disk_bytes();
}

}  // namespace

Result<schema::KeptOutputRecord> keep_logs(const std::string& alloc_dir, const std::string& alloc_id,
                                           schema::KeptOutputRecord record, Bytes share) {
  // No link leads from one mount to another.
  STEPPE_TRY(const kernel::Beneath mounted, kernel::Beneath::at(alloc_dir));
  STEPPE_TRY(const kernel::Beneath allocs, client::ArtifactView::look_beneath(mounted, alloc_id));
  STEPPE_TRY(const kernel::Beneath alloc, allocs.sub(alloc_id));
  STEPPE_TRY(const std::vector<std::string> paths, files_to_keep(alloc, record, share));
  if (paths.empty()) return record;

  const std::string place = std::format("{}/{}", kKeptDirectory, alloc_id), draft = place + ".part";
  const Result<uint64_t> bytes = fill_draft(alloc, paths, allocs, draft, record);
  if (!bytes.ok()) {
    (void)allocs.remove_tree(draft);  // its links would hold the space of a full disk
    return bytes.error();
  }

  STEPPE_TRY_VOID(allocs.remove_tree(place));
  STEPPE_TRY_VOID(allocs.move(draft, allocs, place));
  record.set_disk_bytes(*bytes);
  return record;
}

Result<KeptRecords> read_kept_logs(const std::string& alloc_dir) {
  KeptRecords records;
  const auto kept = kernel::Beneath::at(std::format("{}/{}", alloc_dir, kKeptDirectory));
  if (!kept.ok() && kept.error().code() == Code::kNotFound) return records;
  if (!kept.ok()) return kept.error();

  STEPPE_TRY(const auto entries, kept->list(""));
  for (const kernel::DirectoryEntry& entry : entries) {
    schema::KeptOutputRecord record;
    const bool parsed = record.ParseFromString(kept->read(entry.name + "/about", Bytes::mib(1)).value_or(""));

    if (parsed && record.disk_bytes() > 0 && Uuid::parse(entry.name).ok()) records[entry.name] = std::move(record);
    else STEPPE_TRY_VOID(kept->remove_tree(entry.name));
  }
  return records;
}

Result<> remove_kept_logs(const std::string& alloc_dir, const std::string& alloc_id) {
  STEPPE_TRY(const kernel::Beneath allocs, kernel::Beneath::at(alloc_dir));
  return allocs.remove_tree(std::format("{}/{}", kKeptDirectory, alloc_id));
}

std::vector<std::string> kept_logs_to_remove(const KeptRecords& records, Bytes size, WallTime oldest) {
  std::vector<std::string> out;
  std::vector<const KeptRecords::value_type*> rest;
  for (const auto& entry : records) {
    if (entry.second.kept_at() < oldest.unix_ns || entry.second.disk_bytes() > size.count) out.push_back(entry.first);
    else rest.push_back(&entry);
  }
  std::ranges::sort(rest, std::greater(), [](const auto* entry) { return entry->second.kept_at(); });

  uint64_t bytes = 0;
  for (size_t i = 0; i < rest.size(); ++i) {
    bytes += rest[i]->second.disk_bytes();
    if (bytes > size.count || i >= kMostKeptAllocs) out.push_back(rest[i]->first);
  }
  return out;
}

}  // namespace steppe::logs
