#pragma once

#include <string_view>

#include "agent/schema/alloc.pb.h"

// Why the scheduler stops an allocation. Nodes decide by the cause. The text is its DesiredDescription, which is Nomad's
// because other programs match on it.
namespace steppe::model {

struct StopReason {
  schema::StopCause cause = schema::STOP_UNKNOWN;
  std::string_view text = {};
};

inline constexpr StopReason kAllocUpdating{schema::STOP_REPLACED, "alloc is being updated due to job update"};
inline constexpr StopReason kAllocNotNeeded{schema::STOP_SURPLUS, "alloc not needed due to job update"};
inline constexpr StopReason kAllocOfRemovedGroup{schema::STOP_GROUP_REMOVED, kAllocNotNeeded.text};
inline constexpr StopReason kAllocOfStoppedJob{schema::STOP_JOB_STOPPED, kAllocNotNeeded.text};
inline constexpr StopReason kAllocDuplicate{schema::STOP_DUPLICATE, kAllocNotNeeded.text};
inline constexpr StopReason kAllocMigrating{schema::STOP_MIGRATED, "alloc is being migrated"};
inline constexpr StopReason kAllocNodeTainted{schema::STOP_MIGRATED, "alloc not needed as node is tainted"};
inline constexpr StopReason kAllocRescheduled{schema::STOP_FAILED, "alloc was rescheduled because it failed"};
inline constexpr StopReason kAllocGoesBack{schema::STOP_FAILED, "alloc is unhealthy, so its device goes back"};
inline constexpr StopReason kAllocWaitsInVain{schema::STOP_FAILED, "alloc waits for a group that has failed"};
inline constexpr StopReason kAllocLost{schema::STOP_LOST, "alloc is lost since its node is down"};
inline constexpr StopReason kAllocReconnected{schema::STOP_DUPLICATE,
                                              "alloc not needed due to disconnected client reconnect"};

}  // namespace steppe::model
