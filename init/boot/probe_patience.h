#pragma once

#include <pthread.h>

#include <chrono>
#include <string_view>

#include "init/sys/kernel/fd.h"

namespace steppe::boot {

// Keeps PID 1 from killing the device service while this object lives. A signal fails the probe that is running, and its
// device then stays without a driver. A thread asks for more time after each period. After kPeriods it reports the
// service ready, so that one probe that never ends does not hold up the machine.
class ProbePatience {
 public:
  using Tell = void (*)(std::string_view lines);
  static constexpr int kPeriods = 15;

  explicit ProbePatience(Tell tell, std::chrono::milliseconds period = std::chrono::seconds(20));
  ~ProbePatience();

 private:
  void run() const;

  Tell tell_;
  std::chrono::milliseconds period_;
  kernel::Fd done_;
  pthread_t thread_{};
};

}  // namespace steppe::boot
