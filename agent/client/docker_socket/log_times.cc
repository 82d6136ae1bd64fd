#include "agent/client/docker_socket/log_times.h"

#include <algorithm>
#include <format>
#include <map>
#include <set>

#include "init/base/text.h"

namespace steppe::client::docker {
namespace {

using logs::kStreamNames;
using FileKey = std::pair<uint64_t, uint64_t>;  // stream and file

constexpr const char* kMarksFile = "/private/log-times";
constexpr size_t kMaxDirectoryEntries = 20'000;
constexpr size_t kMaxFiles = 50;  // of a stream: the newest
constexpr Duration kSavePeriod = std::chrono::seconds(5);

std::set<uint64_t> file_numbers(const std::vector<kernel::DirectoryEntry>& entries, const std::string& prefix) {
  std::set<uint64_t> out;
  for (const kernel::DirectoryEntry& entry : entries) {
    if (entry.type != kernel::FileType::kFile || !entry.name.starts_with(prefix)) continue;
    if (const auto number = parse_uint(entry.name.substr(prefix.size())); number.ok()) out.insert(*number);
    if (out.size() > kMaxFiles) out.erase(out.begin());
  }
  return out;
}

LogMark last_of(const LogMarks& marks, uint64_t stream) {
  const auto found = std::ranges::find(marks.rbegin(), marks.rend(), stream, &LogMark::stream);
  return found == marks.rend() ? LogMark() : *found;
}

}  // namespace

std::string log_path(const std::string& task, const LogMark& mark) {
  return std::format("alloc/logs/{}.{}.{}", task, kStreamNames[mark.stream], mark.file);
}

// Also drops the marks of files that were removed or truncated.
Result<LogMarks> LogTimes::growth(const kernel::Beneath& alloc) {
  STEPPE_TRY(const auto entries, alloc.list("alloc/logs", kMaxDirectoryEntries));

  LogMarks grown;
  for (const uint64_t stream : {0U, 1U}) {
    const std::set<uint64_t> files = file_numbers(entries, std::format("{}.{}.", task_, kStreamNames[stream]));
    std::erase_if(marks_, [&](const LogMark& mark) { return mark.stream == stream && !files.contains(mark.file); });

    const LogMark last = last_of(marks_, stream);
    WallTime at;
    for (auto file = files.lower_bound(last.file); file != files.end(); ++file) {
      const Result<kernel::FileInfo> info = alloc.stat(log_path(task_, {stream, *file}));
      const uint64_t known = *file == last.file ? last.end : 0;
      if (!info.ok() || info->size.count == known) continue;

      if (info->size.count < known)
        std::erase_if(marks_, [&](const LogMark& mark) { return mark.stream == stream && mark.file == *file; });
      at = std::max(at, WallTime{info->modified_ns});
      if (info->size.count > 0) grown.push_back({stream, *file, info->size.count, at});
    }
  }

  std::ranges::stable_sort(grown, {}, &LogMark::at);
  return grown;
}

// Drops every second mark, oldest first. The last one of a file stays, because it says where the file ends.
void LogTimes::thin() {
  std::map<FileKey, uint64_t> ends;
  for (const LogMark& mark : marks_) ends[{mark.stream, mark.file}] = mark.end;

  LogMarks kept;
  size_t candidates = 0;
  for (const LogMark& mark : marks_) {
    const bool candidate = candidates < kMaxMarks / 2 && mark.end != ends[{mark.stream, mark.file}];
    if (candidate) ++candidates;
    if (!candidate || candidates % 2 == 0) kept.push_back(mark);
  }
  marks_ = std::move(kept);
}

Result<LogMarks> LogTimes::look(const kernel::Beneath& alloc, WallTime now) {
  const std::lock_guard lock(mutex_);
  if (!std::exchange(loaded_, true)) marks_ = decode_marks(alloc.read(task_ + kMarksFile, Bytes::kib(64)).value_or(""));

  STEPPE_TRY(const LogMarks grown, growth(alloc));
  for (LogMark mark : grown) {
    mark.at = std::min(mark.at, now);
    if (!marks_.empty()) mark.at = std::max(mark.at, marks_.back().at + Duration(1));
    marks_.push_back(mark);
    unsaved_ = true;
    if (marks_.size() > kMaxMarks) thin();
  }

  if (unsaved_ && std::chrono::abs(now - saved_at_) >= kSavePeriod) {
    saved_at_ = now;
    save_locked(alloc);
  }
  return marks_;
}

void LogTimes::save(const kernel::Beneath& alloc) {
  const std::lock_guard lock(mutex_);
  if (unsaved_) save_locked(alloc);
}

void LogTimes::save_locked(const kernel::Beneath& alloc) {
  unsaved_ = !alloc.write(task_ + kMarksFile, as_bytes(encode_marks(marks_)), 0600).ok();
}

}  // namespace steppe::client::docker
