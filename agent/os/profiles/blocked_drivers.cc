#include "agent/os/profiles/blocked_drivers.h"

#include <algorithm>
#include <format>

namespace steppe::profiles {
namespace {

std::string blocked_module(const schema::DeviceDrivers& device, const std::vector<std::string>& arguments) {
  for (const std::string& module : device.modules()) {
    if (std::ranges::contains(arguments, "modprobe.blacklist=" + module)) return module;
  }
  return {};
}

}  // namespace

std::string blocked_driver(const schema::MachineReport& report, const std::vector<std::string>& arguments) {
  for (const schema::DeviceDrivers& disk : report.boot_disks()) {
    if (const std::string module = blocked_module(disk, arguments); !module.empty())
      return std::format("needs the module {} for its boot disk ({:.40})", module, disk.name());
  }

  const auto& cards = report.connected_cards();
  const auto remains = [&](const schema::DeviceDrivers& card) { return blocked_module(card, arguments).empty(); };
  if (cards.empty() || std::ranges::any_of(cards, remains)) return {};
  return std::format("needs the module {} for {:.40}, and would have no connected network card left",
                     blocked_module(cards[0], arguments), cards[0].name());
}

}  // namespace steppe::profiles
