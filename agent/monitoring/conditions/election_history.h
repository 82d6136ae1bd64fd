#pragma once

#include <deque>

#include "agent/monitoring/conditions/findings.h"

namespace steppe::conditions {

// The recent elections that this server has seen, as a follower too. It is not stored, so servers that restart in turn
// count only the elections since their own start. Pure.
class ElectionHistory {
 public:
  // Call it whenever a leader is known. Each Raft term counts once.
  void note_leader(uint64_t term, MonoTime now);
  void examine(MonoTime now, Findings& out) const;

 private:
  uint64_t term_ = 0;
  std::deque<MonoTime> elections_;  // oldest first
};

}  // namespace steppe::conditions
