#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "agent/scheduler/group_ask.h"

namespace steppe::schema {
class AllocMetric;
}

namespace steppe::scheduler {

// Why some nodes did not take a group.
struct PlacementCause {
  enum class Kind : uint8_t { kShortage, kPort, kNoRoom, kOldAgent, kHome, kDriver, kVolume, kConstraint, kOther };
  Kind kind = Kind::kOther;
  std::string key;  // of the counter; for kShortage "cpu", "memory" or "disk"
  int64_t nodes = 0;
  int64_t port = 0;  // for kPort
};

// An evaluation stores only counters, under the keys that Nomad's tools know. This gives each its kind, by the same
// functions that made the keys. The nodes that came closest go first.
std::vector<PlacementCause> placement_causes(const GroupAsk& ask, const schema::AllocMetric& metric);

}  // namespace steppe::scheduler
