#pragma once

#include "agent/monitoring/conditions/tracker.h"
#include "agent/state/snapshot.h"

namespace steppe::conditions {

struct EndReason {
  const char* name;  // Webhooks and templates get it as EndReason.
  const char* sentence;
};

inline constexpr EndReason kEndRecovered{"recovered", ""};
inline constexpr EndReason kEndRemoved{"removed", "It was removed without having recovered."};
inline constexpr EndReason kEndStopped{"stopped", "The job was stopped."};
inline constexpr EndReason kEndSuperseded{"superseded", "Another problem has followed it."};
inline constexpr EndReason kEndReasons[] = {kEndRecovered, kEndRemoved, kEndStopped, kEndSuperseded};

// Says why a condition that the tracker no longer has is over. Pure.
EndReason end_reason(const state::Snapshot& snapshot, const Tracker& tracker, const schema::Condition& ended);

}  // namespace steppe::conditions
