#pragma once

#include <cstdint>
#include <optional>
#include <string>

namespace steppe::health {

// Bits of what `vcgencmd get_throttled` prints: the voltage is too low now, or has been since the firmware started.
inline constexpr uint32_t kPiHasUndervoltage = 1U, kPiHadUndervoltage = 1U << 16U;

// Asks a Raspberry Pi's firmware through /dev/vchiq, for kernels without the sensor rpi_volt, such as Debian 13's. Absent
// on any other machine. Blocks for up to a second.
std::optional<uint32_t> ask_pi_throttled(const std::string& root);

}  // namespace steppe::health
