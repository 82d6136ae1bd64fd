#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "agent/endpoint/failure.h"
#include "agent/schema/log.pb.h"
#include "agent/schema/rollout.pb.h"
#include "agent/state/item_kinds.h"
#include "agent/state/snapshot.h"

// This room's rows of the item table (agent/state/items.h).
namespace steppe::rollout {

inline constexpr std::string_view kImageItems = state::declared_kind("image");  // Image by digest
inline constexpr std::string_view kMachineItems = state::declared_kind("machine");  // MachineReport by node id
// a certificate, DER, by its SHA-256
inline constexpr std::string_view kCertificateItems = state::declared_kind("image-key");
inline constexpr std::string_view kRolloutItems = state::declared_kind("rollout");  // Rollout by id
inline constexpr std::string_view kMemberItems = state::declared_kind("rollout-node");  // RolloutNode by member_key()
inline constexpr std::string_view kLeaseItems = state::declared_kind("lease");  // Lease by node id
// by digest: network boot uses it. The value is kOfferedByPin if only pins name it, and else empty.
inline constexpr std::string_view kOfferedItems = state::declared_kind("netboot-image");
inline constexpr std::string_view kOfferedByPin = "pin";
// by a machine's boot id: the digest of the image that a rollout has given a diskless machine
inline constexpr std::string_view kPinItems = state::declared_kind("netboot-pin");
// ImageShare of the open rollout, under kOpenShare
inline constexpr std::string_view kShareItems = state::declared_kind("image-share");
inline constexpr std::string_view kOpenShare = "open";

inline constexpr int kWritesOfAnEntry = 2000;  // rows of a few hundred bytes stay well below what an entry may hold

inline std::string member_key(std::string_view rollout_id, std::string_view node_id) {
  return std::string(rollout_id) + "/" + std::string(node_id);
}

// False when there is no such row.
bool read_row(const state::Snapshot& snapshot, std::string_view kind, std::string_view id,
              google::protobuf::MessageLite& into);

std::vector<schema::Image> stored_images(const state::Snapshot& snapshot);  // newest first
// By version, digest, or six and more of its first digits. 404; 400 where several are meant.
endpoint::Outcome<schema::Image> find_image(const state::Snapshot& snapshot, std::string_view name);
// The same, but a version may have one image for each processor.
endpoint::Outcome<std::vector<schema::Image>> find_images(const state::Snapshot& snapshot, std::string_view name);
bool rolls_out(const schema::Rollout& rollout, const std::string& digest);

std::vector<schema::Rollout> stored_rollouts(const state::Snapshot& snapshot);  // newest first, with their indexes
std::optional<schema::Rollout> open_rollout(const state::Snapshot& snapshot);
// By id, its first digits, or "latest".
endpoint::Outcome<schema::Rollout> find_rollout(const state::Snapshot& snapshot, std::string_view name);
// In the order of their turns, after those that never took part.
std::vector<schema::RolloutNode> stored_members(const state::Snapshot& snapshot, std::string_view rollout_id);

}  // namespace steppe::rollout
