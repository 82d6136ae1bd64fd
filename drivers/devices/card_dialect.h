#pragma once

#include <memory>

#include "drivers/api/device_host.h"
#include "drivers/api/gpu_profile.h"
#include "drivers/devices/card_link.h"
#include "drivers/devices/pci_cards.h"

namespace steppe::devices {

using drivers::GpuSetting;
using drivers::GpuSettings;

struct SettingRange {
  int64_t low = 0, high = 0;
};

// What does not change while the card's driver is loaded.
struct CardFacts {
  std::string id, name;  // empty: the PCI address, and the name from the lists of ids
  std::map<std::string, drivers::DeviceAttribute> attributes;
  std::map<GpuSetting, SettingRange> ranges;  // of the settings that the card has
  int64_t nvidia_minor = -1;                  // N of /dev/nvidiaN
  std::string rocm_id;                        // for ROCR_VISIBLE_DEVICES
  int64_t unread = 0;  // how many the card has, and did not tell: it slept, or was being reset
};

struct CardSample {
  drivers::GpuReading reading;
  std::string fault;
};

// How one maker's cards are asked and set. Each pair of methods makes commands for the CardLink and reads their
// replies, so that a step takes one round trip. Pure.
class CardDialect {
 public:
  virtual ~CardDialect() = default;

  virtual Commands describe() const = 0;
  // An error says why no task can use the card. Comes before all methods below.
  virtual Result<CardFacts> described(const Replies& replies) = 0;

  virtual Commands sample() const = 0;
  virtual CardSample sampled(const Replies& replies) const = 0;

  // Of a setting in CardFacts::ranges.
  virtual Commands set(GpuSetting setting, int64_t value) const = 0;
  virtual Commands restore(GpuSetting setting) const = 0;
  // Commands whose replies change when the card has lost these settings.
  virtual Commands read_back(const GpuSettings& settings) const = 0;
  virtual std::string error_text(int64_t code) const = 0;
};

// By NVML, loaded from `library`.
std::unique_ptr<CardDialect> nvidia_dialect(std::string library);
// By sysfs: amdgpu, i915, xe and the other drivers with a render node.
std::unique_ptr<CardDialect> sysfs_dialect(PciCard card);

}  // namespace steppe::devices
