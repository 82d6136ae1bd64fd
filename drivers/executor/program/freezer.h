#pragma once

#include <stdint.h>

#include "drivers/executor/program/system.h"

namespace steppe::executor {

// Pauses a task by its cgroup's freezer (Documentation/admin-guide/cgroup-v2.rst), which the task cannot observe. The
// executor ends each pause at its deadline, so an agent that dies or hangs leaves no task paused.
class Freezer {
 public:
  // Returns 0 or -errno. The kernel freezes the processes a moment later, and says so in cgroup.events.
  long pause(int cgroup_fd, int64_t until_ns) {
    if (cgroup_fd < 0) return -EOPNOTSUPP;
    if (until_ns_ != 0) return -EBUSY;

    cgroup_fd_ = cgroup_fd;
    const long result = write_state("1");
    if (result == 0) until_ns_ = until_ns;
    return result;
  }

  // -ETIMEDOUT if the pause has ended already.
  long resume() {
    if (until_ns_ == 0) return -ETIMEDOUT;

    const long result = write_state("0");
    if (result == 0) until_ns_ = 0;
    return result;
  }

  void resume_when_due(int64_t now_ns) {
    if (until_ns_ != 0 && now_ns >= until_ns_ && resume() != 0) until_ns_ = now_ns + kRetryNs;
  }

  int64_t until_ns() const { return until_ns_; }  // CLOCK_BOOTTIME; 0: not paused

 private:
  static constexpr int64_t kRetryNs = 10'000'000;

  long write_state(const char* digit) const {
    const long fd = sys_openat(cgroup_fd_, "cgroup.freeze", O_WRONLY);
    if (fd < 0) return fd;

    const long written = sys_write(static_cast<int>(fd), digit, 1);
    sys_close(static_cast<int>(fd));
    return written < 0 ? written : 0;
  }

  int cgroup_fd_ = -1;
  int64_t until_ns_ = 0;
};

}  // namespace steppe::executor
