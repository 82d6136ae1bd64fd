#include "agent/logs/line_cursor.h"

#include <algorithm>

namespace steppe::logs {

// Returns nothing if the range cannot be read. It reads ahead in the direction in which the cursor moves.
std::string_view LineCursor::bytes(uint64_t from, uint64_t to) {
  constexpr uint64_t kWindow = 3 * kMaxLine;
  if (from < window_start_ || to > window_start_ + window_.size()) {
    window_start_ = from < offset_ ? to - std::min(to, kWindow) : from;
    window_.resize(std::min(kWindow, files_.size() - window_start_));
    if (!files_.read(window_start_, window_).ok()) window_.clear();
  }
  if (window_.empty()) return {};
  return std::string_view(window_).substr(from - window_start_, to - from);
}

std::optional<LineCursor::Line> LineCursor::peek() {
  while (offset_ < files_.size()) {
    std::string_view text = bytes(offset_, std::min(files_.size(), offset_ + kMaxLine));
    if (text.empty()) {
      const auto next = std::ranges::upper_bound(files_.files(), offset_, {}, &StreamFiles::File::start);
      offset_ = next == files_.files().end() ? files_.size() : next->start;
      continue;
    }

    const size_t line_break = text.find('\n');
    if (line_break != std::string_view::npos) text = text.substr(0, line_break + 1);
    else if (text.size() < kMaxLine && unfinished_ == Unfinished::kHold) break;
    return Line{std::string(text), files_.time_at(offset_ + text.size() - 1)};
  }
  return std::nullopt;
}

uint64_t LineCursor::line_start(uint64_t offset) {
  const uint64_t from = offset - std::min<uint64_t>(offset, kMaxLine - 1);
  const size_t line_break = bytes(from, offset).rfind('\n');
  return line_break == std::string_view::npos ? from : from + line_break + 1;
}

void LineCursor::skip_until(WallTime time) { offset_ = std::max(offset_, line_start(files_.offset_at(time))); }

std::optional<WallTime> LineCursor::time_before() {
  if (offset_ == 0) return std::nullopt;
  return files_.time_at(offset_ - 1);
}

uint64_t LineCursor::step_back() {
  const uint64_t end = offset_;
  offset_ = line_start(end - 1);
  return end - offset_;
}

void seek_tail(std::span<LineCursor> cursors, uint64_t lines, uint64_t max_bytes) {
  for (LineCursor& cursor : cursors) cursor.skip_all();

  for (uint64_t bytes = 0; lines > 0 && bytes < max_bytes; --lines) {
    LineCursor* latest = nullptr;
    for (LineCursor& cursor : cursors) {
      const std::optional<WallTime> at = cursor.time_before();
      if (at && (latest == nullptr || at >= latest->time_before())) latest = &cursor;
    }
    if (latest == nullptr) return;
    bytes += latest->step_back();
  }
}

}  // namespace steppe::logs
