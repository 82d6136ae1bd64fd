#pragma once

#include <optional>
#include <span>
#include <string>

#include "agent/logs/stream_files.h"

namespace steppe::logs {

// Walks over the lines of one stream in both directions. A line has the time of its last byte. A file that cannot be
// read, as after a rotation, is skipped. All calls block.
class LineCursor {
 public:
  static constexpr size_t kMaxLine = 16 << 10;  // longer ones are split

  // Says what happens to a last line that has no line break yet.
  enum class Unfinished : uint8_t { kHold, kTake };

  struct Line {
    std::string text;  // with its line break
    WallTime at;
  };

  LineCursor(StreamFiles files, Position from, Unfinished unfinished)
      : files_(std::move(files)), unfinished_(unfinished), offset_(files_.offset_of(from)) {}

  size_t stream() const { return files_.stream(); }
  Position position() const { return files_.position_of(offset_); }

  std::optional<Line> peek();
  void pass(const Line& line) { offset_ += line.text.size(); }

  // Skips the lines that are older than `time`.
  void skip_until(WallTime time);
  void skip_all() { offset_ = files_.size(); }

  // Returns the time of the line before the cursor, if there is one.
  std::optional<WallTime> time_before();
  // Moves to the start of that line, and returns its length.
  uint64_t step_back();

 private:
  std::string_view bytes(uint64_t from, uint64_t to);
  uint64_t line_start(uint64_t offset);

  StreamFiles files_;
  Unfinished unfinished_;
  uint64_t offset_, window_start_ = 0;
  std::string window_;
};

// Moves the cursors of a task's streams to before its last `lines` lines, or to where those pass `max_bytes`.
void seek_tail(std::span<LineCursor> cursors, uint64_t lines, uint64_t max_bytes);

}  // namespace steppe::logs
