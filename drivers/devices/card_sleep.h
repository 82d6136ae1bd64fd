#pragma once

#include "drivers/devices/card_link.h"
#include "drivers/devices/pci_cards.h"
#include "init/base/clock.h"

namespace steppe::devices {

// When a card that its driver puts to sleep may be read (the kernel's Documentation/power/runtime_pm.rst). A reading
// wakes the card or fails, by the kernel's version, and starts the delay before its sleep anew. Pure.
//
//   state    is when                                          the card is
//   asleep   its driver has suspended it                      not read
//   resting  it was idle less than two of those delays ago    not read, so that it can fall asleep
//   awake    otherwise, and always if it may not sleep        read
class CardSleep {
 public:
  enum class State : uint8_t { kAwake, kResting, kAsleep };

  // These commands do not reach the card.
  static Commands ask(const PciCard& card);
  State state(const Replies& replies, MonoTime now) const;
  void was_read(bool is_idle, MonoTime now) { idle_at_ = is_idle ? std::optional(now) : std::nullopt; }

  // The card stays awake for its delay after these.
  static Commands wake(const PciCard& card, const std::string& root);

 private:
  std::optional<MonoTime> idle_at_;
};

}  // namespace steppe::devices
