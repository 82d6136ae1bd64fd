#pragma once

#include <string>
#include <string_view>

#include "agent/monitoring/conditions/findings.h"
#include "agent/state/snapshot.h"

// What the death of a node can do. Each kind has a row in docs/reference/health.md.
namespace steppe::node_loss {

using conditions::kCritical;
using conditions::Kind;
using conditions::kInfo;
using conditions::kWarning;

inline constexpr Kind kQuorumHolds{"quorum-holds", kInfo};
inline constexpr Kind kQuorumEnds{"quorum-ends", kCritical};
inline constexpr Kind kStateEnds{"state-ends", kCritical};

inline constexpr Kind kMoves{"moves", kInfo};
inline constexpr Kind kStartsEmpty{"starts-empty", kWarning};
inline constexpr Kind kWaitsForData{"waits-for-data", kInfo};
inline constexpr Kind kNoRoom{"no-room", kCritical};
inline constexpr Kind kEvicted{"evicted", kWarning};
inline constexpr Kind kNotRehearsed{"not-rehearsed", kWarning};

inline constexpr Kind kFailsOver{"fails-over", kInfo};
inline constexpr Kind kNeedsFailover{"needs-failover", kWarning};
inline constexpr Kind kNeedsRestore{"needs-restore", kWarning};
inline constexpr Kind kLostForGood{"lost-for-good", kCritical};
inline constexpr Kind kCopyEnds{"copy-ends", kInfo};

inline constexpr Kind kAddressEnds{"address-ends", kWarning};
inline constexpr Kind kStaysListed{"stays-listed", kInfo};

// The node in the state before its death, and the effects that have been found.
struct Death {
  const state::Snapshot& before;
  state::NodeView node;
  WallTime now;
  schema::NodeLoss& out;

  // Advice may be empty. It has no buttons, since its commands would harm a node that lives.
  schema::NodeLossEffect& add(const Kind& kind, conditions::Findings about, const conditions::Diagnosis& what) const;
};

conditions::Findings about_job(std::string_view space, std::string_view job);

}  // namespace steppe::node_loss
