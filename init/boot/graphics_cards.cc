#include "init/boot/graphics_cards.h"

#include <charconv>

#include "init/base/text.h"
#include "init/sys/kernel/beneath.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::boot {
namespace {

// NVIDIA numbers its chips in the order of their generations.
constexpr uint16_t kFirstMaxwell = 0x1340, kFirstTuring = 0x1e00, kFirstBlackwell = 0x2900;

// In "pci:v000010DEd00002206sv000010DEsd00001467bc03sc00i00".
constexpr size_t kVendorAt = 9, kDeviceAt = 18, kIdDigits = 4;

uint16_t id_at(std::string_view modalias, size_t at) {
  uint16_t id = 0;
  (void)std::from_chars(&modalias[at], &modalias[at] + kIdDigits, id, 16);
  return id;
}

}  // namespace

std::vector<GraphicsCard> graphics_cards(const std::string& root) {
  const std::string path = root + "sys/bus/pci/devices/";
  const Result<kernel::Beneath> devices = kernel::Beneath::at(path);
  if (!devices.ok()) return {};

  std::vector<GraphicsCard> cards;
  for (const kernel::DirectoryEntry& entry : devices->list("").value_or(std::vector<kernel::DirectoryEntry>())) {
    const std::string modalias = kernel::read_host_file(path + entry.name + "/modalias", Bytes::kib(4)).value_or("");
    if (glob_match("pci:v0000????d0000????sv*bc03sc*", modalias))
      cards.push_back({.vendor = id_at(modalias, kVendorAt), .device = id_at(modalias, kDeviceAt)});
  }
  return cards;
}

NvidiaSupport nvidia_support(GraphicsCard card) {
  if (card.vendor != GraphicsCard::kNvidia || card.device < kFirstMaxwell) return NvidiaSupport::kNone;
  if (card.device < kFirstTuring) return NvidiaSupport::kClosedOnly;
  return card.device < kFirstBlackwell ? NvidiaSupport::kBoth : NvidiaSupport::kOpenOnly;
}

}  // namespace steppe::boot
