#include "agent/server/volumes/move_rules.h"

#include <format>

#include "agent/model/advice/command_line.h"
#include "agent/model/group_data.h"

namespace steppe::server {

using volumes::CopyState;

namespace {

constexpr const char *kOldNodeAway = "the old node does not answer", *kNewNodeAway = "the new node does not answer";

bool copy_is_away(CopyState state) { return state == CopyState::kSilent || state == CopyState::kDown; }

// A deleted source has lost its record. A dynamic target can only have its files from this move.
bool was_handed_over(const schema::VolumeMove& move, const MoveFacts& facts) {
  using enum CopyState;
  if (move.reverted()) return false;
  if (facts.source == kMoved) return true;
  // A target opens only after the source has retired. After a restore, the source may never answer again.
  if (facts.target == kArrived && copy_is_away(facts.source)) return true;

  const bool used_since = facts.target == kLive || facts.target == kBusy || facts.target == kOutdated;
  return source_is_deleted(move, facts) && (facts.target == kArrived || (used_since && !move.named()));
}

std::string why_move_fails(const schema::VolumeMove& move, const MoveFacts& facts) {
  using enum CopyState;
  if (facts.restored) return "a snapshot was restored during the move";
  if (!facts.abandoned.empty()) return facts.abandoned;
  if (facts.source == kPurged) return "the old node was removed";
  if (facts.source == kMissing && move.kind() == model::kHostPath)
    return "the node has no such directory, or does not allow it as a host path";
  if (facts.source == kMissing) return "the node has no volume of this name";
  if (facts.source == kOutdated) return "the volume has been moved away already";
  if (facts.target == kPurged) return "the new node was removed";
  if (facts.target == kDown) return "the new node is down";
  if (facts.target != kLive && facts.target != kArrived && facts.target != kOutdated) return {};
  if (move.kind().empty()) {
    CommandLine command(move.named() ? "container volume remove" : "volume delete -type host");
    command.in(move.space());
    if (move.named()) command.option("-node-id", move.target_node_id().substr(0, 8)).operand(move.name());
    else command.placeholder("ID");
    return std::format("the new node, {:.8}, has a volume of this name: delete that one first, with {}",
                       move.target_node_id(), command.quoted());
  }
  return "the new node has files there: delete them first, or mount it read-only if the job does not write to it";
}

MoveStep step_of_running(const schema::VolumeMove& move, const MoveFacts& facts) {
  using enum MoveStep::Kind;
  if (std::string why = why_move_fails(move, facts); !why.empty()) return {kFail, std::move(why)};
  if (copy_is_away(facts.source)) return {kWait, kOldNodeAway};
  if (copy_is_away(facts.target)) return {kWait, kNewNodeAway};
  if (facts.source == CopyState::kBusy || facts.target == CopyState::kBusy)
    return {kWait, "another move of a volume of this name has not ended"};

  if (!move.stopping()) return {kCopy};
  if (facts.target != CopyState::kIncoming) return {kFail, "the new copy was deleted"};
  if (facts.source != CopyState::kFrozen) return {kFreeze};
  return {facts.in_use ? kStopUsers : kHandOver};
}

MoveStep step_of_complete(const schema::VolumeMove& move, const MoveFacts& facts) {
  using enum MoveStep::Kind;
  if (facts.source == CopyState::kFrozen) return {kRetire};  // Its node has lost the record "moved".
  if (facts.target == CopyState::kIncoming) return {kOpen};
  if (facts.source == CopyState::kMoved && facts.in_use) return {kStopUsers};
  if (copy_is_away(facts.target)) return {kWait, kNewNodeAway};
  if (!move.delete_source()) return {kSettle};

  if (copy_is_away(facts.source)) return {kWait, kOldNodeAway};

  // The owner may ask long after the move, and has no other command to delete the old copy of a path.
  const bool moved_on =
      !move.kind().empty() && (facts.target == CopyState::kLive || facts.target == CopyState::kOutdated);
  const bool has_successor = facts.target == CopyState::kArrived || moved_on;
  return {facts.source == CopyState::kMoved && has_successor ? kDiscardSource : kSettle};
}

// The target stays until the source has answered, because the source may have retired.
MoveStep step_of_failed(const MoveFacts& facts) {
  using enum MoveStep::Kind;
  if (facts.source == CopyState::kFrozen || facts.source == CopyState::kMoved) return {kThaw};
  if (copy_is_away(facts.source)) return {kWait, kOldNodeAway};
  if (copy_is_away(facts.target)) return {kWait, kNewNodeAway};

  if (facts.target == CopyState::kEmpty && facts.target_is_new) return {kDiscardTarget};
  if (facts.target != CopyState::kIncoming) return {kSettle};
  if (copy_is_gone(facts.source)) return {kWait, "the old copy is gone, so the unfinished one is kept"};
  return {kDiscardTarget};
}

}  // namespace

bool copy_is_gone(CopyState state) { return state == CopyState::kMissing || state == CopyState::kPurged; }

bool source_is_deleted(const schema::VolumeMove& move, const MoveFacts& facts) {
  return copy_is_gone(facts.source) ||
         (!move.kind().empty() && move.delete_source() && facts.source == CopyState::kEmpty);
}

MoveStep next_move_step(const schema::VolumeMove& move, const MoveFacts& facts) {
  const bool complete = move.status() == volumes::kMoveComplete;
  if (!complete && was_handed_over(move, facts)) return {MoveStep::Kind::kComplete};
  if (move.status() == volumes::kMoveRunning) return step_of_running(move, facts);
  return complete ? step_of_complete(move, facts) : step_of_failed(facts);
}

}  // namespace steppe::server
