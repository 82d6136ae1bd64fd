#pragma once

#include <optional>
#include <string>
#include <vector>

#include "agent/server/volumes/move_rules.h"
#include "agent/server/volumes/volume_context.h"

// Makes the log entries of a move. Each fails with kExists if a row has changed since the snapshot. Pure.
namespace steppe::server {

using MoveWrites = std::vector<schema::ItemWrite>;

std::optional<schema::HostVolume> host_volume_row(const state::Snapshot& snapshot, const std::string& id);
std::optional<schema::VolumeMove> move_row(const state::Snapshot& snapshot, const std::string& key);
schema::ItemWrite put_move(const schema::VolumeMove& move);
schema::ItemWrite put_in_state(schema::HostVolume volume, const char* state);
// Stores a move as its volume's latest. An earlier one with work left goes on under its own id.
MoveWrites put_latest_move(const state::Snapshot& snapshot, schema::VolumeMove move);

// `move` comes from volumes::move_from() and has a target node. This fills the rest. 400 says why it cannot begin.
endpoint::Outcome<MoveWrites> begin_writes(const state::Snapshot& snapshot, schema::VolumeMove& move, Rng& rng,
                                           WallTime now);
MoveWrites stopping_writes(const state::Snapshot& snapshot, schema::VolumeMove move);
MoveWrites complete_writes(const state::Snapshot& snapshot, schema::VolumeMove move, WallTime now);
MoveWrites fail_writes(const state::Snapshot& snapshot, schema::VolumeMove move, const std::string& why, WallTime now);
MoveWrites settle_writes(const state::Snapshot& snapshot, schema::VolumeMove move, const MoveFacts& facts);
MoveWrites erase_old_moves(const state::Snapshot& snapshot, WallTime now);

// Returns the move that has retired a copy of the same data on `node_id`, if the data has come from there to where `move`
// takes it from. Nothing has written to such a copy since, so it holds nothing newer.
std::optional<schema::VolumeMove> move_that_retired(const state::Snapshot& snapshot, const schema::VolumeMove& move,
                                                    const std::string& node_id);
// Returns the move, and the complete ones that have taken its data further.
std::vector<schema::VolumeMove> chain_of_moves(const state::Snapshot& snapshot, const schema::VolumeMove& first);
bool is_in_running_move(const state::Snapshot& snapshot, const std::string& volume_id);
bool was_restored(const state::Snapshot& snapshot, const schema::VolumeMove& move);
bool node_has_attribute(const state::Snapshot& snapshot, const std::string& node_id, const std::string& name);
// Fails if either of its nodes is below the floor.
Result<> check_nodes_can_move(const state::Snapshot& snapshot, const schema::VolumeMove& move);

// Takes the homes of the move's source to its target. complete_writes() includes this.
MoveWrites rehome_writes(const state::Snapshot& snapshot, const schema::VolumeMove& move);

}  // namespace steppe::server
