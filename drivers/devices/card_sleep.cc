#include "drivers/devices/card_sleep.h"

#include <algorithm>
#include <format>

#include "init/base/text.h"

namespace steppe::devices {

Commands CardSleep::ask(const PciCard& card) {
  const std::string read = std::format("read\t{}/power/", card.directory);
  return {read + "runtime_status", read + "control", read + "autosuspend_delay_ms"};
}

CardSleep::State CardSleep::state(const Replies& replies, MonoTime now) const {
  // The delay of amdgpu, and a bound on the time that a card which begins to work goes without a reading.
  constexpr int64_t kUsualDelayMs = 5'000, kMaxDelayMs = 15'000;

  const std::string_view status = trim(replies[0].text);
  if (status == "suspended" || status == "suspending") return State::kAsleep;
  if (status != "active" || trim(replies[1].text) != "auto" || !idle_at_) return State::kAwake;

  const int64_t delay = replies[2].code == 0 ? replies[2].integer() : kUsualDelayMs;
  const bool may_sleep_soon = delay <= kMaxDelayMs && now - *idle_at_ < std::chrono::milliseconds(2 * delay);
  return may_sleep_soon ? State::kResting : State::kAwake;
}

Commands CardSleep::wake(const PciCard& card, const std::string& root) {
  const auto node = std::ranges::find_if(card.drm, [](const std::string& name) { return name.starts_with("render"); });
  if (node == card.drm.end() || card.driver == "nvidia") return {};
  return {std::format("open\t{}/dev/dri/{}", root, *node)};
}

}  // namespace steppe::devices
