#include "agent/logs/stream_files.h"

#include <algorithm>
#include <format>
#include <ranges>
#include <set>

#include "init/base/text.h"
#include "init/sys/kernel/file_access.h"

namespace steppe::logs {
namespace {

constexpr size_t kMaxLogDirectoryEntries = 50'000;
constexpr Bytes kLargestTimesFile = Bytes::mib(16);
constexpr Bytes kLargestLogFile = Bytes::gib(1024);  // a task can make sparse files of any size
constexpr Duration kKernelTick = std::chrono::milliseconds(20);  // modification times lag by up to a tick

}  // namespace

Result<std::vector<StreamFiles>> StreamFiles::list(const kernel::Beneath& alloc, const std::string& task) {
  STEPPE_TRY(const auto entries, alloc.list("alloc/logs", kMaxLogDirectoryEntries));

  std::vector<StreamFiles> out;
  for (const size_t stream : {0U, 1U}) {
    out.push_back(StreamFiles(alloc, task, stream));
    out.back().find_files(entries);
  }
  return out;
}

void StreamFiles::find_files(const std::vector<kernel::DirectoryEntry>& entries) {
  const std::string prefix = std::format("{}.{}.", task_, kStreamNames[stream_]);
  std::set<uint64_t> numbers;
  for (const kernel::DirectoryEntry& entry : entries) {
    if (!entry.name.starts_with(prefix)) continue;
    const uint64_t number = parse_uint(entry.name.substr(prefix.size())).value_or(kNoFile);
    if (number <= UINT32_MAX) numbers.insert(number);
  }

  for (const uint64_t number : numbers) {
    const Result<kernel::FileInfo> info = alloc_.stat(log_path(number));
    if (info.ok() && info->type == kernel::FileType::kFile && info->size <= kLargestLogFile)
      files_.push_back({number, size(), info->size.count, {std::clamp<int64_t>(info->modified_ns, 0, INT64_MAX / 2)}});
  }
}

std::string StreamFiles::log_path(uint64_t number) const {
  return std::format("alloc/logs/{}.{}.{}", task_, kStreamNames[stream_], number);
}

std::string StreamFiles::times_path(uint64_t number) const {
  return std::format("{}/private/log-times.{}.{}", task_, kStreamNames[stream_], number);
}

const StreamFiles::File& StreamFiles::file_at(uint64_t offset) const {
  return *std::prev(std::ranges::upper_bound(files_, offset, {}, &File::start));
}

uint64_t StreamFiles::offset_of(Position position) const {
  const auto file = std::ranges::lower_bound(files_, position.file, {}, &File::number);
  if (file == files_.end()) return 0;
  return file->start + (file->number == position.file && position.offset <= file->size ? position.offset : 0);
}

Position StreamFiles::position_of(uint64_t offset) const {
  if (files_.empty()) return {};
  const File& file = file_at(offset);
  return {file.number, offset - file.start};
}

Result<> StreamFiles::read(uint64_t offset, std::span<char> into) {
  while (!into.empty()) {
    const File& file = file_at(offset);
    if (open_number_ != file.number) {
      STEPPE_TRY(open_, alloc_.open_file(log_path(file.number)));
      open_number_ = file.number;
    }

    const std::span<char> part = into.first(std::min<uint64_t>(into.size(), file.start + file.size - offset));
    STEPPE_TRY(const size_t count, kernel::read_at(open_, offset - file.start, std::as_writable_bytes(part)));
    if (count == 0) return {Code::kNotFound, log_path(file.number) + " was truncated"};
    offset += count;
    into = into.subspan(count);
  }
  return {};
}

// The last mark is at the file's end or behind it.
const std::vector<FileMark>& StreamFiles::marks_of(const File& file) {
  if (std::exchange(marks_number_, file.number) == file.number) return marks_;

  marks_ = decode_file_marks(alloc_.read(times_path(file.number), kLargestTimesFile).value_or(""));
  if (marks_.empty()) {  // the executor of an earlier release writes none
    for (const LogMark& mark : decode_marks(alloc_.read(task_ + "/private/log-times", Bytes::kib(64)).value_or(""))) {
      if (mark.stream == stream_ && mark.file == file.number) marks_.push_back({mark.end, mark.at});
    }
  }

  if (!marks_.empty() && marks_.back().end > file.size) {
    const Result<kernel::FileInfo> now = alloc_.stat(log_path(file.number));
    if (now.ok() && marks_.back().end > now->size.count) marks_.clear();  // somebody has truncated the file
  }

  const FileMark last = marks_.empty() ? FileMark() : marks_.back();
  if (last.end < file.size) marks_.push_back({file.size, std::max(file.modified, last.at)});
  return marks_;
}

WallTime StreamFiles::time_at(uint64_t offset) {
  const File& file = file_at(offset);
  return std::ranges::upper_bound(marks_of(file), offset - file.start, {}, &FileMark::end)->at;
}

uint64_t StreamFiles::offset_at(WallTime time) {
  for (const File& file : files_) {
    if (file.modified + kKernelTick < time) continue;

    const std::vector<FileMark>& marks = marks_of(file);
    const auto first = std::ranges::lower_bound(marks, time, {}, &FileMark::at);
    if (first != marks.end()) return file.start + (first == marks.begin() ? 0 : std::min(file.size, first[-1].end));
  }
  return size();
}

}  // namespace steppe::logs
