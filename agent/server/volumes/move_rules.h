#pragma once

#include <string>

#include "agent/volumes/moves.h"

// Decides the next step of a volume's move. Pure.
//
// The leader's row says what the owner wants. What has happened is in the records of the two nodes, which the leader
// asks before each step. So a new leader, a restarted agent and a restored snapshot all go on in the same way.
//
//   row        source   target     step
//   running    live     incoming   The target gets the job's images, and the files are copied while the job runs.
//   stopping   live     incoming   The source is frozen, and its users are stopped.
//   stopping   frozen   incoming   What has changed is sent, all is verified and synced, and the source retires.
//   any        moved    any        The move completes: one log entry moves rows, sticky claims and homes.
//   complete   moved    incoming   The target opens to tasks. Then the source is deleted, if that was asked for.
//   failed     frozen   incoming   The source thaws. Then the target is deleted.
//
// The source's record "moved" is the point of no return. Only the owner goes back from it, once the target is deleted.
//
// A move back to a node starts from the copy that an earlier move has retired there, which then becomes incoming.
namespace steppe::server {

struct MoveFacts {
  volumes::CopyState source = volumes::CopyState::kSilent, target = volumes::CopyState::kSilent;
  bool in_use = false;         // Allocations on the source's node use the volume, or wait for it.
  bool target_is_new = false;  // The target is a dynamic volume whose row still says "incoming".
  bool restored = false;       // The row comes from a snapshot.
  std::string abandoned = {};  // This says why the move is no longer wanted.
};

struct MoveStep {
  enum class Kind : uint8_t {
    kWait,
    kCopy,
    kFreeze,
    kStopUsers,
    kHandOver,
    kRetire,
    kComplete,
    kFail,
    kOpen,
    kThaw,
    kDiscardSource,
    kDiscardTarget,
    kSettle
  };
  Kind kind = Kind::kWait;
  std::string why = {};  // It is set for kWait and kFail.
};

// Requires volumes::has_work_left(move).
MoveStep next_move_step(const schema::VolumeMove& move, const MoveFacts& facts);

// Tells whether the copy no longer exists in the cluster.
bool copy_is_gone(volumes::CopyState state);
// The directory of a configured volume or a host path may outlast its files.
bool source_is_deleted(const schema::VolumeMove& move, const MoveFacts& facts);

}  // namespace steppe::server
