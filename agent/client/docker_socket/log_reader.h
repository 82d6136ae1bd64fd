#pragma once

#include <string>
#include <vector>

#include "agent/client/docker_socket/request.h"
#include "agent/logs/line_cursor.h"

namespace steppe::client::docker {

// Turns a task's log files into Docker's multiplexed stream, a frame for each line. It reads only when it is asked, so
// a stalled client costs one piece and a window of each stream. All calls block.
class LogReader {
 public:
  static constexpr size_t kPiece = 32 << 10;

  // `alloc` and `request` outlive it.
  LogReader(const kernel::Beneath& alloc, std::string task, const Request& request)
      : alloc_(alloc), task_(std::move(task)), request_(request) {}

  // Lets next() read as far as the files go now. The first call applies `tail` and `since`.
  Result<> look(logs::LineCursor::Unfinished unfinished);
  // Returns about kPiece bytes of frames, or nothing when all is read.
  std::string next();

 private:
  void seek_tail(uint64_t lines);
  void append_frame(size_t stream, const logs::LineCursor::Line& line, std::string& out) const;

  const kernel::Beneath& alloc_;
  const std::string task_;
  const Request& request_;
  std::vector<logs::LineCursor> cursors_;
  bool begun_ = false;
};

}  // namespace steppe::client::docker
