#pragma once

#include <algorithm>
#include <cstdint>

#include "agent/schema/enrollment.pb.h"
#include "init/base/clock.h"

// A cluster that `cluster restore` makes keeps the snapshot's authority, and skips many of its generations. Members
// then accept it even if they saw rotations that the snapshot lacks, and can tell it from the cluster that it replaces.
namespace steppe::enrollment {

inline constexpr uint64_t kGenerationsSkipped = 1'000'000;

// The time orders several restores of one snapshot.
inline uint64_t generation_after_restore(uint64_t saved, WallTime now) {
  const auto seconds = static_cast<uint64_t>(std::max<int64_t>(now.unix_ns, 0) / 1'000'000'000);
  return std::max(saved + kGenerationsSkipped, seconds * kGenerationsSkipped);
}

inline bool succeeds(const schema::ClusterAuthority& later, const schema::ClusterAuthority& earlier) {
  return later.id() == earlier.id() && later.generation() > earlier.generation() + kGenerationsSkipped / 2;
}

// Says whether a member of `own` may take a join token of `offered`, and keep its node.
inline bool continues(const schema::ClusterAuthority& offered, const schema::ClusterAuthority& own) {
  if (offered.id() == own.id()) return !succeeds(own, offered);
  return std::ranges::contains(offered.restored_from(), own.id());
}

}  // namespace steppe::enrollment
