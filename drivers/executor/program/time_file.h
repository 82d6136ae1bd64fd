#pragma once

#include <stddef.h>
#include <stdint.h>

#include "drivers/executor/program/system.h"

namespace steppe::executor {

// Records when one stream's log files grew, in a file PREFIX<N> for log file N. agent/logs/marks.h has the format.
// Marks are buffered, so that a line costs no second write. As for LogFile, nothing in the directory is trusted.
class TimeFile {
 public:
  // `prefix` is a literal of at most 32 bytes. Without this call nothing is recorded.
  void place(int directory, const char* prefix) {
    directory_ = directory;
    prefix_ = prefix;
  }

  // The marks that follow belong to log file `index`, which holds `size` bytes already.
  void begin(uint32_t index, uint64_t size) {
    close();
    index_ = index;
    continues_ = size > 0;
    latest_ = encoded_ = {};
    group_us_ = 0;
  }

  // The log file has grown to `end`. Writes within a millisecond share a mark.
  void note(uint64_t end, int64_t now_ns) {
    if (directory_ < 0) return;

    const auto now_us = static_cast<uint64_t>(now_ns) / 1000;
    if (now_us - group_us_ >= kGroupUs) {
      encode_latest();
      if (used_ + kLongestMark > sizeof buffer_) flush();
      group_us_ = now_us;
    }
    latest_ = {end, now_us};
  }

  void flush() {
    encode_latest();
    if (used_ == 0) return;

    if (fd_ < 0) open_file();
    if (fd_ < 0 || sys_write(fd_, buffer_, used_) != static_cast<long>(used_)) latest_ = encoded_ = {};
    used_ = 0;
  }

  void close() {
    flush();
    if (fd_ >= 0) sys_close(fd_);
    fd_ = -1;
  }

  void remove(uint32_t index) const {
    if (directory_ >= 0) sys_unlinkat(directory_, name_of(index).text);
  }

 private:
  static constexpr uint64_t kGroupUs = 1000;
  static constexpr size_t kLongestMark = 21;

  struct Mark {
    uint64_t end = 0, at_us = 0;
  };
  struct Name {
    char text[48];
  };

  Name name_of(uint32_t index) const {
    Name name;
    char* out = name.text;
    for (const char* in = prefix_; *in != '\0'; ++in) *out++ = *in;
    *put_number(out, index) = '\0';
    return name;
  }

  void put_varint(uint64_t value) {
    for (; value >= 0x80; value >>= 7) buffer_[used_++] = static_cast<char>(value | 0x80);
    buffer_[used_++] = static_cast<char>(value);
  }

  void encode_latest() {
    if (latest_.end <= encoded_.end) return;

    if (latest_.at_us <= encoded_.at_us) encoded_ = {};
    if (encoded_.end == 0) put_varint(0);
    put_varint(latest_.end - encoded_.end);
    put_varint(latest_.at_us - encoded_.at_us);
    encoded_ = latest_;
  }

  void open_file() {
    static constexpr char kHeader[] = "log-times 2\n";
    constexpr long kHeaderSize = sizeof kHeader - 1;
    const Name name = name_of(index_);

    uint64_t size = 0;
    if (continues_) fd_ = static_cast<int>(open_own_file(directory_, name.text, size));
    if (fd_ >= 0 && size >= kHeaderSize) return;
    if (fd_ >= 0) sys_close(fd_);

    remove(index_);
    fd_ = static_cast<int>(sys_openat(directory_, name.text, O_WRONLY | O_APPEND | O_CREAT | O_EXCL, 0600));
    if (fd_ < 0 || sys_write(fd_, kHeader, kHeaderSize) == kHeaderSize) return;
    sys_close(fd_);
    fd_ = -1;
  }

  int directory_ = -1, fd_ = -1;
  const char* prefix_ = nullptr;
  uint32_t index_ = 0;
  bool continues_ = false;
  Mark latest_, encoded_;
  uint64_t group_us_ = 0;
  size_t used_ = 0;
  char buffer_[256] = {};
};

}  // namespace steppe::executor
