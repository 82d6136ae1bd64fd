#pragma once

#include <string>

#include "agent/schema/rollout.pb.h"
#include "agent/server/core/item_batch.h"
#include "agent/state/snapshot.h"

// Whether network boot lets a diskless machine in again after a reboot. Pure.
namespace steppe::rollout {

inline constexpr std::string_view kAllowed = "allowed", kApproved = "approved", kDenied = "denied";  // verdicts
inline constexpr std::string_view kKeyId = "key";  // of the enrolment key in tables::kNetbootSecrets

// The list of addresses admits nobody to such a pool, since anybody can claim an address.
bool pool_has_secrets(const state::Snapshot& snapshot, std::string_view pool);

// A machine that was approved to install itself may have found no disk. It then needs admission at each start, so this
// puts it on the list. A node can report any address, so only the name counts, which the servers have granted.
void settle_approval(const state::Snapshot& snapshot, const state::NodeView& node, const schema::MachineReport& report,
                     server::ItemBatch& batch);

// Returns why the machine would certainly wait for an approval, or "". The servers do not know which machines have the
// enrolment key, so each may have it.
std::string why_not_readmitted(const state::Snapshot& snapshot, const schema::MachineReport& report,
                               std::string_view pool);

}  // namespace steppe::rollout
