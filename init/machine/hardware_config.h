#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "init/machine/host_config.h"
#include "init/machine/overlays.h"

// The blocks `boot` and `hardware` of a machine's configuration. init/machine/hardware carries them out.
namespace steppe::machine {

struct BootSettings {
  std::vector<std::string> words;  // for the kernel's command line, sorted: `arguments` and `blacklist`
  std::vector<std::string> signatures;  // signed add-ons of the boot stub, decoded
  Overlays overlays;
  bool empty() const { return words.empty() && overlays.empty(); }
  bool operator==(const BootSettings&) const = default;
};

// Applies to the network cards that match all patterns. An empty pattern matches every card.
struct CardSettings {
  std::string name, driver, mac;
  std::map<std::string, bool> offloads;  // by ethtool's short names
  std::optional<bool> eee, wake_on_lan;
  bool operator==(const CardSettings&) const = default;
};

struct ZramSettings {
  uint64_t bytes = 0;  // 0: `percent` of the memory
  uint64_t percent = 50;
  std::string algorithm;  // empty: the kernel's default
  bool operator==(const ZramSettings&) const = default;
};

struct HardwareSettings {
  TextMap sysfs;  // by a pattern below /sys; also has the governor and the other keys that stand for such a file
  std::map<std::string, CardSettings> cards;  // by label
  std::optional<ZramSettings> zram;
  bool operator==(const HardwareSettings&) const = default;
};

void read_boot_settings(BodyReader& reader, BootSettings& settings);
void read_hardware_settings(BodyReader& reader, HardwareSettings& settings);

}  // namespace steppe::machine
