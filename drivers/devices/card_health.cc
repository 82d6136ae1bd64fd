#include "drivers/devices/card_health.h"

#include <format>

namespace steppe::devices {

void CardHealth::look(const std::string& fault, std::optional<double> celsius, MonoTime now) {
  constexpr int kHotLooks = 2;
  constexpr double kCoolBy = 10;
  const double degrees = celsius.value_or(0), limit = static_cast<double>(max_celsius_);
  hot_looks_ = degrees >= limit ? std::min(hot_looks_ + 1, kHotLooks) : 0;
  if (!fault.empty()) {
    // The first reason stays: what follows is usually its consequence, and each change is an event.
    if (fault_.empty() || hot_) fault_ = fault;
    hot_ = false;
    last_bad_ = now;
    if (!broken_since_) broken_since_ = now;
    return;
  }
  broken_since_.reset();
  if (hot_looks_ == kHotLooks && !hot_) {
    hot_ = true;
    fault_ = std::format("it is too hot: {:.0f} °C, and max_celsius is {}", degrees, max_celsius_);
  }
  if (hot_ && degrees > limit - kCoolBy) last_bad_ = now;
  if (now - last_bad_ < recover_after_) return;
  fault_.clear();
  hot_ = false;
}

}  // namespace steppe::devices
