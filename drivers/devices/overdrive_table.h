#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace steppe::devices {

// One clock of amdgpu's pp_od_clk_voltage (the kernel's Documentation/gpu/amdgpu/thermal.rst).
struct OverdriveClock {
  int64_t level = 0, mhz = 0;  // the highest level
  int64_t millivolts = 0;      // of that level on Polaris and Vega 10, whose commands repeat it; otherwise 0
  int64_t low = 0, high = 0;   // what the card allows
  struct Level {
    int64_t number = 0, mhz = 0, millivolts = 0;
  };
  std::vector<Level> lower;  // seven on Polaris and Vega 10; on later cards one, the lowest clock

  // "s 7 1150 1100", where `letter` is 's' for the core and 'm' for the memory.
  std::string command(char letter, int64_t new_mhz) const;
  // All that make `new_mhz` the highest clock, whatever limit was set before.
  std::vector<std::string> limit_commands(char letter, int64_t new_mhz) const;
};

// `clock` is "SCLK" or "MCLK". Empty when the table has no levels or no range for it.
std::optional<OverdriveClock> read_overdrive_clock(std::string_view table, std::string_view clock);

// RDNA 4 has no levels for its core, but an offset from its rated clock.
struct OverdriveOffset {
  int64_t low = 0, high = 0;
  int64_t rated_mhz = 0;  // 0: not known
  bool indexed = false;   // the first drivers print two values, and take "s 1 OFFSET"

  std::string command(int64_t offset_mhz) const;
};
// `levels` is pp_dpm_sclk. Empty when the table has no offset.
std::optional<OverdriveOffset> read_overdrive_offset(std::string_view table, std::string_view levels);

}  // namespace steppe::devices
