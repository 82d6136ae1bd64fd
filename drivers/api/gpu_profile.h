#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "drivers/api/config_block.h"

namespace steppe::drivers {

enum class GpuSetting : uint8_t { kPowerLimit, kCoreClock, kMemoryClock, kCoreOffset, kMemoryOffset, kFan };

// The keys of the configuration, in the order of GpuSetting.
inline constexpr std::array<std::string_view, 6> kGpuSettingNames = {
    "power_limit_watts", "core_clock_mhz", "memory_clock_mhz", "core_offset_mhz", "memory_offset_mhz", "fan_percent"};
inline std::string_view name_of(GpuSetting setting) { return kGpuSettingNames.at(static_cast<size_t>(setting)); }

// A setting that is absent stays with the card's driver.
using GpuSettings = std::map<GpuSetting, int64_t>;

// Settings for the cards that match. An empty selector matches every card.
struct GpuProfile {
  std::string name;
  std::string model, node;         // patterns with * and ?
  std::vector<std::string> cards;  // ids or PCI addresses
  GpuSettings settings;
  Duration trial = std::chrono::minutes(10);
  friend bool operator==(const GpuProfile&, const GpuProfile&) = default;

  // A `profile` block. Errors go to `read`.
  static GpuProfile from_block(BlockReader& read);
  // The same keys on one line: "model=*RTX 3080*, power_limit_watts=220, cards=0000:01:00.0 0000:02:00.0".
  static Result<GpuProfile> from_line(std::string_view name, std::string_view line);
};

// "power_limit_watts=220, fan_percent=70", which GpuProfile::from_line() reads.
std::string to_line(const GpuSettings& settings);

}  // namespace steppe::drivers
