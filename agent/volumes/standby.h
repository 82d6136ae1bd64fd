#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "agent/schema/standby.pb.h"
#include "agent/state/snapshot.h"
#include "init/base/bytes.h"

// The words and rows that servers and nodes share for standby copies (decision 0330). Pure, and for any thread.
//
// A moment is a directory with the volumes of one instance as a power cut would have left them. A standby copy is a
// moment on another node. The leader refreshes it by these orders:
//
//   node     order      effect
//   home     kTake      pauses the writers, clones what has changed, and holds the moment
//   standby  kReceive   makes the next copy equal to the complete copy
//   both     kPass      the mover's steps, which make the next copy equal to the moment
//   standby  kComplete  exchanges the next copy and the complete copy
//   home     kNote      records who has the complete copy (agent/client/standby/copy_holders.h)
//   home     kRelease   lets go of the moment
//
// A failover sends kInstall, which puts the complete copy or a generation into the standby node's own volumes.
namespace steppe::volumes {

namespace standby_order {
inline constexpr const char *kTake = "take", *kNote = "note", *kRelease = "release";
inline constexpr const char *kReceive = "receive", *kPass = "pass", *kComplete = "complete";
inline constexpr const char *kInspect = "inspect", *kInstall = "install";
inline constexpr const char *kList = "list", *kDiscard = "discard";
}  // namespace standby_order

// Why a copy was not made. These words are stored and sent.
namespace standby_fault {
inline constexpr const char* kTooLarge = "too-large";  // a host path, for a copy that the job has not asked for
inline constexpr const char* kPauseTooLong = "pause-too-long";
inline constexpr const char* kNoNode = "no-node";  // no other node could run the job
inline constexpr const char* kNoRoom = "no-room";
inline constexpr const char* kSourceUnfit = "source-unfit";  // the home is down, failing or has lost its data
inline constexpr const char* kUnsupported = "unsupported";  // a task cannot be paused, or a file cannot be copied
inline constexpr const char* kInterrupted = "interrupted";  // by a restart or a lost link; it is tried again soon
inline constexpr const char* kFailed = "failed";
}  // namespace standby_fault

inline constexpr const char *kFailoverRunning = "running", *kFailoverComplete = "complete", *kFailoverFailed = "failed";

// A node has the first attribute if it takes these orders and enforces leases, and the second while it has a copy.
inline constexpr const char* kTakesStandbyAttribute = "storage.standby";
inline constexpr const char* kHasStandbyAttribute = "unique.storage.has_standby";
// A node has this one if it keeps generations, and obeys a CopyChoice and all fields of a MomentRequest.
inline constexpr const char* kKeepsGenerationsAttribute = "storage.generations";

// A larger host path or configured volume, such as a media library, is saved only if its job asks for that.
inline constexpr Bytes kLargestUnaskedPath = Bytes::gib(10);

// The same as home_key() of its home.
std::string instance_key(const schema::InstanceName& instance);
schema::InstanceName instance_of(const schema::Home& home);

// What a node needs in order to take one moment of these homes' data_to_save(), with each volume once. The first
// home names it. A home whose node is gone adds no volumes.
schema::MomentRequest moment_request(const state::Snapshot& snapshot, const std::vector<schema::Home>& homes);

}  // namespace steppe::volumes
