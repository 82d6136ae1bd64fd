#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "init/base/clock.h"

// Log files hold no times. A mark says how far a file had grown at a time, and a line has the time of the first mark
// behind it. Marks are in the task's private/, in files that begin with "log-times VERSION\n":
//
//   1  log-times           by agents of earlier releases: a line "STREAM FILE END NANOSECONDS" for each mark
//   2  log-times.STREAM.N  by the executor, for log file N: two LEB128 numbers for each mark, the bytes and the
//                          microseconds since the mark before. Neither is 0. A zero byte drops an unfinished mark and
//                          makes the next one count from 0, so a writer can go on after a restart or a torn write
namespace steppe::logs {

inline constexpr std::string_view kStreamNames[] = {"stdout", "stderr"};
inline constexpr size_t kMaxAgentMarks = 256;

struct LogMark {
  uint64_t stream = 0;  // 0: stdout, 1: stderr
  uint64_t file = 0, end = 0;
  WallTime at;
  friend bool operator==(const LogMark&, const LogMark&) = default;
};
using LogMarks = std::vector<LogMark>;  // by time; those of one stream also by position

// Version 1. Decoding stops at the first damaged line.
LogMarks decode_marks(std::string_view text);

struct FileMark {
  uint64_t end = 0;
  WallTime at;
  friend bool operator==(const FileMark&, const FileMark&) = default;
};

// Version 2. Ends rise and times never fall: where the clock was set back, earlier marks get the later one's time.
std::vector<FileMark> decode_file_marks(std::string_view bytes);

}  // namespace steppe::logs
