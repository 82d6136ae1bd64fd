#include "init/machine/hardware/finding.h"

#include <format>

namespace steppe::hardware {

std::string sysfs_id(const std::string& pattern, const std::string& value) {
  return std::format("sysfs {} {}", pattern, value);
}

std::string card_id(const std::string& label, const machine::CardSettings& card, const std::string& key, bool value) {
  return std::format("card {} {}/{}/{} {} {}", label, card.name, card.driver, card.mac, key, value);
}

std::string zram_id(const machine::ZramSettings& zram) {
  return std::format("zram {} {} {}", zram.bytes, zram.percent, zram.algorithm);
}

std::set<std::string> setting_ids(const machine::HardwareSettings& settings) {
  std::set<std::string> ids;
  for (const auto& [pattern, value] : settings.sysfs) ids.insert(sysfs_id(pattern, value));
  if (settings.zram) ids.insert(zram_id(*settings.zram));

  for (const auto& [label, card] : settings.cards) {
    for (const auto& [offload, on] : card.offloads) ids.insert(card_id(label, card, offload, on));
    if (card.eee) ids.insert(card_id(label, card, "eee", *card.eee));
    if (card.wake_on_lan) ids.insert(card_id(label, card, "wake_on_lan", *card.wake_on_lan));
  }
  return ids;
}

std::string new_refusal(const Findings& findings, const machine::HardwareSettings& before,
                        const machine::HardwareSettings& after) {
  const std::set<std::string> former = setting_ids(before), present = setting_ids(after);
  for (const Finding& finding : findings) {
    const bool is_new = present.contains(finding.setting) && !former.contains(finding.setting);
    if (is_new && finding.cause == Finding::Cause::kRefused) return finding.text;
  }
  return "";
}

}  // namespace steppe::hardware
