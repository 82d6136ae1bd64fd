#pragma once

#include <cstdint>
#include <deque>

#include "init/base/clock.h"

namespace steppe::server {

// The recent elections that this server has seen, as a follower too. It is not stored, so servers that restart in turn
// count only the elections since their own start. Pure.
class ElectionHistory {
 public:
  static constexpr size_t kTooMany = 6;
  static constexpr std::chrono::minutes kWindow{10};

  // Call it whenever a leader is known, unless its election was planned. Each Raft term counts once.
  void note_leader(uint64_t term, MonoTime now);
  bool is_unstable(MonoTime now) const;

 private:
  uint64_t term_ = 0;
  std::deque<MonoTime> elections_;  // oldest first
};

}  // namespace steppe::server
