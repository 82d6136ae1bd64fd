#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "init/base/clock.h"

namespace steppe::rollout_sim {

struct TimedOptions {
  size_t machines = 1000;
  std::string max_unavailable = {};
  std::optional<Duration> crashes_after = {};  // from each machine's boot into the image
};
struct TimedResult {
  Duration took{}, expected{};  // until it has ended or paused; by the plan
  int64_t reached = 0;  // machines that have booted the image
  int64_t most_at_once = 0;
};

// One rollout with default settings and fixed times, on four classes of hardware, one of which has only the last client.
// A download takes 20 s, writing a slot 5 s, a boot 30 s and a trial 60 s. Each machine has three instances of services
// with ten instances each. These move one at a time for each service, in 15 s.
TimedResult run_timed(const TimedOptions& options);

}  // namespace steppe::rollout_sim
