#pragma once

#include <optional>

#include "agent/state/snapshot.h"

// The allocations that came before one. Pure.
namespace steppe::server {

// kByName adds the stopped allocations of the same instance, as after `job stop` and `job run`. It reads all of the job's.
enum class Kinship : uint8_t { kReplaced, kByName };

// One whose tasks may still run, on a node that is neither down nor disconnected, and that may not overlap with it.
std::optional<state::AllocView> running_predecessor(const state::Snapshot& snapshot, const state::AllocView& alloc,
                                                    Kinship kinship);

// The last one that had the sticky disk. Those that were stopped while they waited for it are passed over.
std::optional<state::AllocView> last_disk_holder(const state::Snapshot& snapshot, const state::AllocView& alloc);

}  // namespace steppe::server
