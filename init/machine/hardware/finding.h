#pragma once

#include <set>
#include <string>
#include <vector>

#include "init/machine/hardware_config.h"

namespace steppe::hardware {

// Says that a setting of the `hardware` block is not in force.
struct Finding {
  enum class Cause : uint8_t {
    kNoDevice,  // The machine lacks the device, which may come later. This is only noted.
    kRefused,  // The kernel refuses the value, which fails a trial.
  };

  Cause cause;
  std::string setting;  // one of setting_ids()
  std::string text;  // for the owner
};
using Findings = std::vector<Finding>;

// An id names a setting together with its value, so it changes when that does. It has no line break.
std::string sysfs_id(const std::string& pattern, const std::string& value);
std::string card_id(const std::string& label, const machine::CardSettings& card, const std::string& key, bool value);
std::string zram_id(const machine::ZramSettings& zram);
std::set<std::string> setting_ids(const machine::HardwareSettings& settings);

// Returns the text of a refusal whose setting `after` has and `before` lacks, or "". Older refusals would fail every
// later change.
std::string new_refusal(const Findings& findings, const machine::HardwareSettings& before,
                        const machine::HardwareSettings& after);

}  // namespace steppe::hardware
