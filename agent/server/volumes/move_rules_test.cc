#include "agent/server/volumes/move_rules.h"

#include <gtest/gtest.h>

#include "agent/client/volumes/copy_rules.h"
#include "init/base/rng.h"

namespace steppe::server {
namespace {

using volumes::CopyState;

schema::VolumeMove running_move() {
  schema::VolumeMove move;
  move.set_id("m");
  move.set_named(true);
  move.set_status(volumes::kMoveRunning);
  return move;
}

// Plays the leader's rules against the nodes' rules. Each copy holds the number of the last write that it has.
struct MoveModel {
  struct Copy {
    CopyState state;
    int data = -1;
    bool down = false;
    bool usable() const { return state == CopyState::kLive || state == CopyState::kArrived; }
  };
  schema::VolumeMove row = running_move();
  Copy source{CopyState::kLive, 0}, target{CopyState::kMissing};
  int written = 0;
  bool job_on_source = true, restored = false;
  bool skips_last_pass = false;  // This is the planted fault.

  void order(Copy& copy, const char* verb) const {
    schema::MoveOrder order;
    order.set_verb(verb);
    *order.mutable_move() = row;
    copy.state = client::state_after(copy.state, order).value();
    if (copy.state == CopyState::kMissing) copy.data = -1;
  }

  void end(const char* status) {
    row.set_status(status);
    row.set_unsettled(true);
    restored = false;
  }

  void write() {
    job_on_source = job_on_source || source.usable();
    if (job_on_source) source.data = ++written;
    else if (target.usable()) target.data = ++written;
  }

  void step() {
    using enum MoveStep::Kind;
    if (!volumes::has_work_left(row)) return;
    const auto seen = [](const Copy& copy) { return copy.down ? CopyState::kDown : copy.state; };

    switch (next_move_step(
                row, {.source = seen(source), .target = seen(target), .in_use = job_on_source, .restored = restored})
                .kind) {
      case kCopy:
        order(target, volumes::order::kReceive);
        target.data = source.data;
        return row.set_stopping(true);
      case kHandOver:
        order(target, volumes::order::kWrite);
        if (!skips_last_pass) target.data = source.data;
        [[fallthrough]];
      case kRetire: return order(source, volumes::order::kRetire);
      case kFreeze: return order(source, volumes::order::kFreeze);
      case kThaw: return order(source, volumes::order::kThaw);
      case kOpen: return order(target, volumes::order::kOpen);
      case kDiscardSource: return order(source, volumes::order::kDiscard);
      case kDiscardTarget: return order(target, volumes::order::kDiscard);
      case kComplete: return end(volumes::kMoveComplete);
      case kFail: return end(volumes::kMoveFailed);
      case kSettle: return row.clear_unsettled();
      case kStopUsers: job_on_source = false; break;
      case kWait: break;
    }
  }

  bool is_safe() const {
    if (target.usable()) return !source.usable() && !job_on_source && target.data == written;
    return source.data == written;
  }

  // Returns whether the data was safe throughout, and the row names the usable copy in the end.
  bool survives(uint64_t seed) {
    SeededRng rng(seed);
    row.set_delete_source(rng.below(2) == 0);
    std::vector<schema::VolumeMove> snapshots;
    for (int event = 0; event < 40; ++event) {
      snapshots.push_back(row);
      source.down = rng.below(12) == 0;
      target.down = rng.below(12) == 0;
      if (rng.below(12) == 0) {
        row = snapshots[rng.below(snapshots.size())];
        restored = true;
      }
      if (rng.below(20) == 0 && row.status() == volumes::kMoveRunning) end(volumes::kMoveFailed);

      write();
      step();
      if (!is_safe()) return false;
    }

    source.down = target.down = false;
    for (int healed = 0; healed < 10; ++healed) step();
    return is_safe() && !volumes::has_work_left(row) &&
           (row.status() == volumes::kMoveComplete ? target : source).usable();
  }
};

TEST(MoveRules, RestoresCancellationsAndLostNodesLoseNoWrite) {
  int moved = 0, faults_found = 0;
  for (uint64_t seed = 1; seed <= 5000; ++seed) {
    MoveModel model, faulty{.skips_last_pass = true};
    ASSERT_TRUE(model.survives(seed)) << seed;
    moved += model.target.usable() ? 1 : 0;
    faults_found += faulty.survives(seed) ? 0 : 1;
  }
  EXPECT_GT(moved, 1000);
  EXPECT_LT(moved, 4000);
  EXPECT_EQ(faults_found, moved);
}

TEST(MoveRules, ALostTargetFailsTheMoveAndASilentOneDoesNot) {
  const auto with = [](CopyState target) { return next_move_step(running_move(), {CopyState::kLive, target}).kind; };
  EXPECT_EQ(with(CopyState::kSilent), MoveStep::Kind::kWait);
  for (const CopyState target : {CopyState::kDown, CopyState::kPurged, CopyState::kLive, CopyState::kOutdated})
    EXPECT_EQ(with(target), MoveStep::Kind::kFail) << name_of(target);
}

TEST(MoveRules, ARetiredCopyIsFilledButNeverHandedOverOrDiscardedAsItIs) {
  schema::VolumeMove move = running_move();
  EXPECT_EQ(next_move_step(move, {CopyState::kLive, CopyState::kBase}).kind, MoveStep::Kind::kCopy);
  move.set_stopping(true);
  EXPECT_EQ(next_move_step(move, {CopyState::kFrozen, CopyState::kBase}).kind, MoveStep::Kind::kFail);
  move.set_status(volumes::kMoveFailed);
  EXPECT_EQ(next_move_step(move, {CopyState::kLive, CopyState::kBase}).kind, MoveStep::Kind::kSettle);
}

TEST(MoveRules, TheLastCopyIsNeverDiscarded) {
  schema::VolumeMove move = running_move();
  move.set_delete_source(true);
  move.set_status(volumes::kMoveFailed);
  EXPECT_EQ(next_move_step(move, {CopyState::kPurged, CopyState::kIncoming}).kind, MoveStep::Kind::kWait);
  move.set_status(volumes::kMoveComplete);
  EXPECT_EQ(next_move_step(move, {CopyState::kMoved, CopyState::kPurged}).kind, MoveStep::Kind::kSettle);
}

}  // namespace
}  // namespace steppe::server
