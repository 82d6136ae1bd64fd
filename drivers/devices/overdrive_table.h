#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace steppe::devices {

// One clock of amdgpu's pp_od_clk_voltage (the kernel's Documentation/gpu/amdgpu/thermal.rst).
struct OverdriveClock {
  int64_t level = 0, mhz = 0;  // the highest level
  int64_t millivolts = 0;      // of that level on Polaris and Vega 10, whose commands repeat it; otherwise 0
  int64_t low = 0, high = 0;   // what the card allows

  // "s 7 1150 1100", where `letter` is 's' for the core and 'm' for the memory.
  std::string command(char letter, int64_t new_mhz) const;
};

// `clock` is "SCLK" or "MCLK". Empty when the table has no levels or no range for it.
std::optional<OverdriveClock> read_overdrive_clock(std::string_view table, std::string_view clock);

}  // namespace steppe::devices
