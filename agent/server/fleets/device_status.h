#pragma once

#include <string_view>

#include "agent/schema/fleets.pb.h"
#include "agent/state/snapshot.h"

// Says which version of a job each node runs, and why that is not the one that is wanted. Pure.
namespace steppe::server {

// The values of JobDevice.State.
namespace device_state {

inline constexpr std::string_view kCurrent = "current";
inline constexpr std::string_view kWaiting = "waiting";  // for its turn, or for its link
inline constexpr std::string_view kUpdating = "updating";  // downloads, or has yet to become healthy
inline constexpr std::string_view kLocked = "locked";
inline constexpr std::string_view kPaused = "paused";
inline constexpr std::string_view kLeftBehind = "left-behind";  // It could not take the wanted version.
inline constexpr std::string_view kFailing = "failing";
inline constexpr std::string_view kNotRunning = "not-running";  // although the job's pool and constraints select it

}  // namespace device_state

// The devices are in the order of their names. Only a service or a system job has any.
schema::JobDevices describe_devices(const state::Snapshot& snapshot, const state::JobView& job);

}  // namespace steppe::server
