#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "agent/endpoint/failure.h"
#include "agent/schema/log.pb.h"
#include "agent/schema/rollout.pb.h"
#include "agent/state/snapshot.h"

// This room's rows of the item table (agent/state/items.h).
namespace steppe::rollout {

inline constexpr std::string_view kOfferedByPin = "pin";  // a value of tables::kOfferedImages
inline constexpr std::string_view kOpenShare = "open";  // the id of the open rollout's row in tables::kImageShares

inline constexpr int kWritesOfAnEntry = 2000;  // rows of a few hundred bytes stay well below what an entry may hold

inline std::string member_key(std::string_view rollout_id, std::string_view node_id) {
  return std::string(rollout_id) + "/" + std::string(node_id);
}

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
