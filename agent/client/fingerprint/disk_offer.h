#pragma once

#include <cstdint>
#include <optional>

#include "init/base/clock.h"

namespace steppe::client {

// Decides how much disk a node offers to the scheduler. Each change is a write to the servers' log, so the offer follows
// only large changes: upwards within half a minute, and downwards once they have lasted ten minutes. It never falls below
// what is promised, so no allocation stops fitting. Pure.
class DiskOffer {
 public:
  struct Look {
    int64_t usable_mb = 0;  // what is free, and what the allocations have written
    int64_t promised_mb = 0;  // what the allocations have claimed, and what the configuration reserves
  };

  explicit DiskOffer(int64_t offered_mb) : offered_mb_(offered_mb) {}

  // Returns whether the offer has changed.
  bool follow(Look look, MonoTime now);
  int64_t offered_mb() const { return offered_mb_; }

 private:
  int64_t offered_mb_;
  std::optional<MonoTime> changed_at_, too_high_since_;
};

}  // namespace steppe::client
