#pragma once

#include "agent/volumes/moves.h"
#include "init/base/result.h"

// Decides what a node lets a move do to its copy of a volume. The servers' rows can go back in time, so only the node's
// own record counts.
//
//   order     from              to         reason for the guard
//   receive   missing, empty    incoming   Files that are there may be a task's.
//   receive   base              incoming   A moved copy is overwritten only by a move that names the one that retired it.
//   open      incoming          arrived    No order leads back, so what tasks write from now on is safe.
//   freeze    live, empty       frozen
//   retire    frozen            moved      Only a copy that stayed frozen equals the target.
//   thaw      frozen            live       A moved copy is outdated, and thaws only when the owner goes back to it.
//   discard   incoming, empty   missing    A moved copy is discarded only if the owner asked for that with the move.
//
// Only an incoming copy is written, and only a frozen one is read for the last pass.
namespace steppe::client {

// Returns what the record means to the move of this id.
volumes::CopyState state_for_move(const schema::CopyRecord& record, std::string_view move_id);
// The same for the target of a move, which may start from a retired copy.
volumes::CopyState state_for_target(const schema::CopyRecord& record, const schema::VolumeMove& move);
// Returns the state after the order, or kExists. Each order may be repeated.
Result<volumes::CopyState> state_after(volumes::CopyState state, const schema::MoveOrder& order);
bool keeps_tasks_off(const schema::CopyRecord& record);

}  // namespace steppe::client
