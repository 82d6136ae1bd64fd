#include "agent/client/metrics/usage_history.h"

#include <cmath>

namespace steppe::client {

void UsageHistory::add(WallTime at, double cpu_mhz, uint64_t memory_bytes) {
  const auto unix_s = static_cast<uint32_t>(at.unix_ns / 1'000'000'000);
  if (!points_.empty() && unix_s < points_.back().unix_s) points_.clear();
  if (!points_.empty() && std::chrono::seconds(unix_s - points_.back().unix_s) < kStep) return;
  if (points_.size() == kPoints) points_.erase(points_.begin());
  points_.push_back({unix_s, static_cast<uint32_t>(std::lround(cpu_mhz)), memory_bytes});
}

void UsageHistory::write(json::Writer& out) const {
  const auto column = [&](std::string_view name, auto member) {
    out.key(name);
    out.begin_array();
    for (const Point& point : points_) out.unsigned_integer(point.*member);
    out.end_array();
  };
  out.begin_object();
  column("Time", &Point::unix_s);
  column("CPU", &Point::cpu_mhz);
  column("Memory", &Point::memory_bytes);
  out.end_object();
}

}  // namespace steppe::client
