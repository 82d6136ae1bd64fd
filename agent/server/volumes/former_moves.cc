#include "agent/server/volumes/former_moves.h"

#include <algorithm>

#include "agent/server/volumes/move_writes.h"
#include "agent/state/tables/tables.h"
#include "agent/volumes/rows.h"

namespace steppe::server {

std::vector<schema::ItemWrite> end_unrecorded_moves(const state::Snapshot& snapshot) {
  MoveWrites writes;
  for (schema::VolumeMove& move : tables::kVolumeMoves.list(snapshot)) {
    const auto source = host_volume_row(snapshot, move.source_id());
    const auto target = host_volume_row(snapshot, move.target_id());
    const bool runs = move.status() == volumes::kMoveRunning;
    const bool lacks_node = source && move.source_node_id().empty();
    if (!move.id().empty() || (!runs && !lacks_node && move.leftover_id().empty())) continue;

    if (lacks_node) move.set_source_node_id(source->node_id());
    if (source) move.clear_delete_source();
    move.clear_leftover_id();
    if (target && target->state() == volumes::kIncoming) writes.push_back(put_in_state(*target, volumes::kMoved));

    const WallTime began{target ? target->modify_time() : 0};
    const char* why = "the servers were upgraded during the move: begin it again";
    MoveWrites ending = runs ? fail_writes(snapshot, move, why, began) : MoveWrites{put_move(move)};

    // The move's own row comes last, since it tells the next leader whether anything is left to write.
    std::ranges::rotate(ending, ending.begin() + 1);
    std::ranges::move(ending, std::back_inserter(writes));
  }
  return writes;
}

}  // namespace steppe::server
