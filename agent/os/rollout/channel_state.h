#pragma once

#include <optional>
#include <set>
#include <string>

#include "agent/schema/channel.pb.h"
#include "agent/state/snapshot.h"
#include "init/base/clock.h"

// Where a cluster stands with its channel. It follows from the state, so a new leader goes on where the last one was.
namespace steppe::rollout {

inline constexpr std::string_view kChannelRow = "followed";

namespace channel_state {
inline constexpr std::string_view kWaiting = "waiting";  // for the first index
inline constexpr std::string_view kCurrent = "current";  // no machine is behind
inline constexpr std::string_view kFetching = "fetching";
inline constexpr std::string_view kAvailable = "available";
inline constexpr std::string_view kRollingOut = "rolling out";
inline constexpr std::string_view kFailed =
    "failed";  // a rollout of this version did not complete, or a node fell back
}  // namespace channel_state

std::optional<schema::ChannelRecord> stored_channel(const state::Snapshot& snapshot);

// Of the machines that run an older version, and that have slots for a newer one.
std::set<std::string> architectures_behind(const state::Snapshot& snapshot, const std::string& version);

// Empty if the cluster follows none.
schema::ChannelReply describe_channel(const state::Snapshot& snapshot, WallTime now);

}  // namespace steppe::rollout
