#pragma once

#include <array>
#include <string>

#include "agent/client/docker_socket/log_times.h"
#include "agent/client/docker_socket/request.h"

namespace steppe::client::docker {

// Turns a task's log files into Docker's multiplexed stream, a frame for each line. It reads only when it is asked, so
// a stalled client costs one piece and two partial lines. All calls block.
class LogReader {
 public:
  static constexpr size_t kPiece = 32 << 10;
  static constexpr size_t kLongestLine = 16 << 10;  // longer ones are split, as Docker splits them

  // `alloc` and `request` outlive it.
  LogReader(const kernel::Beneath& alloc, std::string task, const Request& request)
      : alloc_(alloc), task_(std::move(task)), request_(request) {}

  // Lets next() read as far as `marks` go. The first call applies `tail`.
  void extend(LogMarks marks);
  // About kPiece bytes of frames; empty when all marks are read.
  std::string next();
  // The lines that have no line break yet.
  std::string finish();

 private:
  struct Cursor {
    uint64_t file = 0, offset = 0;
    std::string line = {};
    WallTime at = {};
  };

  void seek_tail(uint64_t lines);
  std::string read(const LogMark& mark, uint64_t from, uint64_t to) const;
  void read_lines(const LogMark& mark, std::string& out);
  void append_frame(uint64_t stream, std::string& out);

  const kernel::Beneath& alloc_;
  const std::string task_;
  const Request& request_;
  LogMarks marks_;
  std::array<Cursor, 2> cursors_;
  bool begun_ = false;
};

}  // namespace steppe::client::docker
