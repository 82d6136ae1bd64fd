#pragma once

#include <cstdint>
#include <vector>

#include "init/base/clock.h"
#include "init/json/writer.h"

namespace steppe::client {

// The recent CPU and memory use of a task or a host: at most kPoints points, kStep or more apart.
class UsageHistory {
 public:
  static constexpr size_t kPoints = 120;
  static constexpr Duration kStep = std::chrono::seconds(5);

  // Ignores a point that comes too soon. When the clock was set back, the history starts again.
  void add(WallTime at, double cpu_mhz, uint64_t memory_bytes);
  // {"Time": [Unix seconds], "CPU": [MHz], "Memory": [bytes]}, oldest first.
  void write(json::Writer& out) const;

 private:
  struct Point {
    uint32_t unix_s;
    uint32_t cpu_mhz;
    uint64_t memory_bytes;
  };
  std::vector<Point> points_;
};

}  // namespace steppe::client
