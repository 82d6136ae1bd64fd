#include "agent/monitoring/conditions/volume_conditions.h"

#include <format>

#include "agent/schema/node.pb.h"
#include "agent/volumes/moves.h"
#include "agent/volumes/node_data.h"
#include "agent/volumes/rows.h"

namespace steppe::conditions {
namespace {

constexpr Duration kCancelledDrainShown = std::chrono::hours(24);

std::string move_end_name(const state::Snapshot& snapshot, const std::string& node_id) {
  const auto node = volumes::find_node(snapshot, node_id);
  return node ? std::string(node->name()) : node_id.substr(0, 8);
}

bool has_failed_drain(const state::Snapshot& snapshot, const schema::VolumeMove& move, WallTime now) {
  const auto view = volumes::find_node(snapshot, move.source_node_id());
  if (!move.given_up() || !view) return false;

  const schema::Node node = view->decode();
  const auto& meta = node.last_drain().meta();
  if (meta.contains(volumes::kMoveDataMeta) && meta.at(volumes::kMoveDataMeta) == volumes::kMoveFailed)
    return move.drain_time() >= node.last_drain().started_at() &&
           now - WallTime{move.end_time()} < kCancelledDrainShown;
  return node.last_drain().updated_at() == move.drain_time() && volumes::has_data_to_move(snapshot, node);
}

void examine_failed_move(const state::Snapshot& snapshot, const schema::VolumeMove& move, WallTime now, Findings& out) {
  const std::string target = move_end_name(snapshot, move.target_node_id());
  if (has_failed_drain(snapshot, move, now)) {
    out.add(kVolumeMoveFailed, volumes::move_key(move),
            {std::format("the drain of node {} could not move volume {}: {}",
                         move_end_name(snapshot, move.source_node_id()), move.name(), move.error()),
             std::format("remove the cause, and repeat `steppe node drain -enable -move-data {}`",
                         move.source_node_id().substr(0, 8))});
  } else if (volumes::has_work_left(move) ||
             (!move.target_id().empty() && snapshot.item(volumes::kHostVolumeItems, move.target_id()))) {
    out.add(kVolumeMoveFailed, volumes::move_key(move),
            {std::format("a failed move has left a second copy of volume {} on node {}: {}", move.name(), target,
                         move.error()),
             "bring both nodes back; a copy that remains then may hold data, so look at it before you delete it"});
  }
}

}  // namespace

void examine_full_volumes(const schema::Node& node, Findings& out) {
  for (const auto& [key, lacks] : node.attributes()) {
    if (!key.starts_with(volumes::kFullVolumeAttributes)) continue;

    const std::string name = key.substr(volumes::kFullVolumeAttributes.size());
    out.add(
        kVolumeFull, name,
        {std::format("volume {} has used {}% or more of its {}", name, volumes::kFullVolumePercent, lacks),
         "delete files in it; a dynamic volume grows with a larger `capacity_min` and `steppe volume create -id ID`"});
  }
}

void examine_moves(const state::Snapshot& snapshot, WallTime now, Findings& out) {
  for (const auto& move : volumes::rows_of<schema::VolumeMove>(snapshot, volumes::kMoveItems)) {
    if (move.status() == volumes::kMoveFailed) examine_failed_move(snapshot, move, now, out);
    if (move.status() != volumes::kMoveRunning || move.instances().empty()) continue;

    const std::string volume =
        std::format("{}-node {} {}", namespace_flag(move.space()), move.source_node_id().substr(0, 8), move.name());
    out.add(kVolumeMoving, volumes::move_key(move),
            {std::format("the jobs of volume {} are stopped while it moves to node {}", move.name(),
                         move_end_name(snapshot, move.target_node_id())),
             std::format(
                 "`steppe volume move {0}` follows it; `steppe volume move -cancel {0}` starts them on the old copy",
                 volume)});
  }
}

}  // namespace steppe::conditions
