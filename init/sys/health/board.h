#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "init/base/clock.h"
#include "init/sys/health/fault.h"

namespace steppe::health {

// These block.
void examine_memory(const std::string& root, std::vector<Fault>& out);
void examine_connection_table(const std::string& root, std::vector<Fault>& out);

// Watches the processors' heat and a Raspberry Pi's voltage. Both come and go within seconds, so a fault stays for a
// while after it was last seen.
class BoardSensors {
 public:
  static constexpr Duration kHeatRemembered = std::chrono::minutes(15), kDipRemembered = std::chrono::hours(6);

  explicit BoardSensors(std::string root) : root_(std::move(root)) {}

  // These block.
  void examine(MonoTime now, std::vector<Fault>& out);
  // The kernel shows a dip in the voltage for only 2 s, so call this in between if has_voltage_alarm().
  void glance_at_voltage(MonoTime now);
  bool has_voltage_alarm() const { return !voltage_alarm_.empty(); }
  // Takes an answer of ask_pi_throttled().
  void note_pi_throttled(uint32_t bits, MonoTime now);

 private:
  void look_at_throttling(MonoTime now);
  void look_at_hwmon(MonoTime now);
  void look_at_zones(MonoTime now);

  std::string root_;
  std::string voltage_alarm_;  // a path
  std::map<std::string, int64_t> throttled_ms_;  // by processor, at the last look
  std::optional<MonoTime> looked_, dipped_;
  std::map<std::string, MonoTime> hot_;  // by the part's description
};

}  // namespace steppe::health
