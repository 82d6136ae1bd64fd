#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace steppe::devices {

// A GPU as the PCI bus shows it. Nothing in here is read from the card, so finding it cannot hang.
struct PciCard {
  std::string address;    // "0000:01:00.0"
  std::string directory;  // in sysfs
  std::string vendor;     // "nvidia", "amd" or "intel"
  uint32_t vendor_id = 0, device_id = 0;
  std::optional<uint64_t> numa_node;  // absent: no node is nearer than another
  std::string driver;            // empty: none is bound
  std::vector<std::string> drm;  // "card1", "renderD128"
  std::string hwmon;             // the directory of its sensors; empty: none
  bool crash_dump = false;       // the driver has reset the card and kept a dump (devcoredump)
  friend bool operator==(const PciCard&, const PciCard&) = default;
};

// (blocks) The GPUs below `root`, by address. The display controllers of BMCs and emulators are not among them.
std::vector<PciCard> find_cards(const std::string& root);

// (blocks) The card's model from libdrm's and pciutils' lists, or "VENDOR:DEVICE" where they lack it.
std::string model_name(const std::string& root, const PciCard& card);

// Look-ups in the text of amdgpu.ids and pci.ids. Empty: not listed.
std::string name_in_amdgpu_ids(std::string_view list, uint32_t device_id, uint32_t revision);
std::string name_in_pci_ids(std::string_view list, uint32_t vendor_id, uint32_t device_id);

// Where a Steppe machine mounts its extensions, each of which may hold a part of /usr.
std::vector<std::string> usr_roots(const std::string& root);

}  // namespace steppe::devices
