#pragma once

#include "agent/endpoint/method.h"
#include "init/base/clock.h"

namespace steppe::endpoint {

// A blocking query waits five minutes at most. An edge node's own watches ask for exactly this time, and get it.
inline constexpr Duration kEdgeWatchTime = std::chrono::hours(1);
inline constexpr Duration kEdgeWatchLimit = std::chrono::minutes(66);  // It covers the servers' jitter.

// Is true of the blocking queries that an agent keeps open for itself.
constexpr bool is_standing_watch(Method method) {
  return method == Method::kNodeAllocChanges || method == Method::kCatalogWatch || method == Method::kVariablesWatch ||
         method == Method::kHomeWatch || method == Method::kClusterAuthority || method == Method::kRolloutLease;
}

}  // namespace steppe::endpoint
