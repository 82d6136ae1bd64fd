#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

// What a drive says of its own health.
namespace steppe::health {

enum class DriveState : uint8_t { kUnknown, kOk, kWorn, kFailing };
// Returns "", "ok", "worn" or "failing".
std::string_view state_name(DriveState state);

inline constexpr int kWornFromPercent = 90;

struct DriveHealth {
  DriveState state = DriveState::kUnknown;
  std::string reason = {};  // for a worn or failing one: "has used 95% of its rated life"
  std::optional<int> wear_percent = {}, celsius = {};
  bool is_too_hot = false;
};

// Asks an NVMe, SATA or eMMC drive, such as "sda". Any other, and one that does not answer, is kUnknown. A USB bridge is
// not asked, since some hang on a command that they do not know. It needs root, and blocks for up to 10 s a command.
DriveHealth read_drive(const std::string& root, const std::string& name);

// The rest is pure, and takes any bytes.

// By the SMART / Health Information log (NVM Express Base Specification 2.0, 5.16.1.3).
DriveHealth judge_nvme(std::string_view log);

// What an ATA drive has answered. A command that has failed leaves its part empty.
struct AtaAnswers {
  std::string sense;  // of SMART RETURN STATUS
  std::string attributes;  // SMART READ DATA
  std::string statistics;  // the first eight pages of the Device Statistics log, if the drive lists that many
  bool is_rotational = false;
  std::string model = {};
};
DriveHealth judge_ata(const AtaAnswers& answers);

// By the attributes life_time and pre_eol_info (JESD84-B51, 7.4.22 to 7.4.24).
DriveHealth judge_emmc(std::string_view life_time, std::string_view pre_eol);

}  // namespace steppe::health
