#pragma once

#include <stddef.h>
#include <stdint.h>

namespace steppe::executor {

// Keeps a task's sparse output in memory, so that its log files are written at most once in an interval. On ext4 each
// write of one line costs the disk some 12 KiB of journal and 4 KiB of data, which wears out an SD card.
//
// Output is written at once in the task's first minute, after an interval without a write, and while somebody reads
// the log. Times are CLOCK_BOOTTIME.
class HeldOutput {
 public:
  // An interval of 0 holds nothing.
  void begin(int64_t interval_ns, int64_t now) {
    interval_ns_ = interval_ns;
    hold_none_before(now + (interval_ns < kStartNs ? interval_ns : kStartNs));
  }

  void hold_none_before(int64_t until) {
    if (until > open_until_) open_until_ = until;
  }

  // False: the caller calls drain(), and then writes these bytes itself.
  bool hold(int stream, const char* data, size_t size, int64_t unix_ns, int64_t now) {
    if (interval_ns_ == 0 || now < open_until_ || now >= next_write_) return false;
    if (count_ == kMaxPieces || size > sizeof bytes_ - used_) return false;

    pieces_[count_++] = {unix_ns, static_cast<uint32_t>(size), stream};
    for (size_t i = 0; i < size; ++i) bytes_[used_++] = data[i];
    return true;
  }

  // When drain() is due. 0: nothing is held.
  int64_t due_at() const { return count_ == 0 ? 0 : next_write_; }

  // Calls write(stream, data, size, unix_ns) for each piece, in order. A new interval begins.
  template <class Write>
  void drain(int64_t now, const Write& write) {
    const char* data = bytes_;
    for (size_t i = 0; i < count_; data += pieces_[i++].size)
      write(pieces_[i].stream, data, pieces_[i].size, pieces_[i].unix_ns);

    count_ = used_ = 0;
    next_write_ = now + interval_ns_;
  }

 private:
  static constexpr int64_t kStartNs = 60'000'000'000;
  static constexpr size_t kMaxPieces = 512;

  struct Piece {
    int64_t unix_ns;
    uint32_t size;
    int stream;
  };

  int64_t interval_ns_ = 0, open_until_ = 0, next_write_ = 0;
  size_t count_ = 0, used_ = 0;
  Piece pieces_[kMaxPieces] = {};
  char bytes_[32 * 1024] = {};
};

}  // namespace steppe::executor
