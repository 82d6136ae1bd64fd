#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace steppe::boot {

// A PCI device of the class "display controller", which includes cards without an output.
struct GraphicsCard {
  static constexpr uint16_t kAmd = 0x1002, kIntel = 0x8086, kNvidia = 0x10de;

  uint16_t vendor = 0, device = 0;
  bool operator==(const GraphicsCard&) const = default;
};

// Reads the ids that the kernel has noted in sysfs, and touches no device. `root` is "/" but in tests.
std::vector<GraphicsCard> graphics_cards(const std::string& root);

// Which flavours of NVIDIA's kernel modules drive a card.
enum class NvidiaSupport : uint8_t {
  kNone,        // Kepler and older, and other vendors
  kClosedOnly,  // Maxwell, Pascal and Volta, which lack the processor (GSP) that the open modules need
  kBoth,        // Turing to Ada and Hopper
  kOpenOnly,    // Blackwell and newer
};
NvidiaSupport nvidia_support(GraphicsCard card);

}  // namespace steppe::boot
