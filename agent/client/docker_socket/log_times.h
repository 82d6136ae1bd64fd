#pragma once

#include <mutex>
#include <string>
#include <vector>

#include "agent/logs/marks.h"
#include "init/base/clock.h"
#include "init/sys/kernel/beneath.h"

// A task's log files hold no times, and log shippers resume by time. So each look at the files records how far they
// have grown, with their modification time. A line has the time of the first mark behind it. That is no earlier than
// the line was written, so a shipper may get a line twice but misses none.
namespace steppe::client::docker {

using logs::decode_marks;
using logs::encode_marks;
using logs::LogMark;
using logs::LogMarks;

// Relative to the allocation's directory.
std::string log_path(const std::string& task, const LogMark& mark);

// The marks of one task, shared by its readers. They are saved in the task's private/ for the next agent. Thread-safe.
class LogTimes {
 public:
  static constexpr size_t kMaxMarks = logs::kMaxAgentMarks;  // beyond it, older marks are merged

  explicit LogTimes(std::string task) : task_(std::move(task)) {}

  // Both block.
  Result<LogMarks> look(const kernel::Beneath& alloc, WallTime now);
  void save(const kernel::Beneath& alloc);

 private:
  Result<LogMarks> growth(const kernel::Beneath& alloc);
  void thin();
  void save_locked(const kernel::Beneath& alloc);

  const std::string task_;
  std::mutex mutex_;  // for all below
  LogMarks marks_;
  bool loaded_ = false, unsaved_ = false;
  WallTime saved_at_;
};

}  // namespace steppe::client::docker
