#pragma once

#include <span>
#include <string>
#include <vector>

#include "agent/logs/marks.h"
#include "init/sys/kernel/beneath.h"

namespace steppe::logs {

// A place in a stream that stays valid when files are rotated.
struct Position {
  uint64_t file = 0, offset = 0;
};

// The log files of one stream of a task, as they were when listed, read as one run of bytes. A line may go on in the
// next file. All calls block.
class StreamFiles {
 public:
  struct File {
    uint64_t number = 0, start = 0, size = 0;
    WallTime modified;
  };

  // Both streams of the task. `alloc` outlives them.
  static Result<std::vector<StreamFiles>> list(const kernel::Beneath& alloc, const std::string& task);

  size_t stream() const { return stream_; }
  const std::vector<File>& files() const { return files_; }  // oldest first
  uint64_t size() const { return files_.empty() ? 0 : files_.back().start + files_.back().size; }

  // Relative to the allocation's directory.
  std::string log_path(uint64_t number) const;
  std::string times_path(uint64_t number) const;

  // The beginning of what is left, if the position's file was removed or truncated.
  uint64_t offset_of(Position position) const;
  Position position_of(uint64_t offset) const;

  // Requires a range within size(). kNotFound: rotation has removed it since.
  Result<> read(uint64_t offset, std::span<char> into);

  // When the byte at `offset` was written. Without a mark behind it, that is its file's modification time.
  WallTime time_at(uint64_t offset);
  // The offset of the first byte that was written at `time` or later.
  uint64_t offset_at(WallTime time);

 private:
  static constexpr uint64_t kNoFile = UINT64_MAX;

  StreamFiles(const kernel::Beneath& alloc, std::string task, size_t stream)
      : alloc_(alloc), task_(std::move(task)), stream_(stream) {}

  void find_files(const std::vector<kernel::DirectoryEntry>& entries);
  const File& file_at(uint64_t offset) const;
  const std::vector<FileMark>& marks_of(const File& file);

  const kernel::Beneath& alloc_;
  std::string task_;
  size_t stream_;
  std::vector<File> files_;

  uint64_t open_number_ = kNoFile, marks_number_ = kNoFile;
  kernel::Fd open_;
  std::vector<FileMark> marks_;
};

}  // namespace steppe::logs
