#include <gtest/gtest.h>

#include "agent/raft/node_transfer.h"
#include "tests/sim/raft_pair.h"

namespace steppe::sim {
namespace {

constexpr Duration kOneWay = std::chrono::milliseconds(100);

bool is_frame(const std::string& frame, raft::FrameKind kind) { return frame[0] == static_cast<char>(kind); }

TEST(RaftTransfer, AWindowOfPiecesIsOnItsWayAndEachGoesOnce) {
  RaftPair pair(30, raft::kChunkBytes);
  uint64_t sent = 0, answered = 0, most = 0;
  pair.carry = [&](const std::string& frame) {
    sent += is_frame(frame, raft::FrameKind::kChunk);
    answered += is_frame(frame, raft::FrameKind::kChunkAck);
    most = std::max(most, sent - answered);
    return kOneWay;
  };
  EXPECT_TRUE(pair.catches_up());
  pair.carry = {};
  EXPECT_EQ(most, raft::kChunksInFlight);
  EXPECT_EQ(sent, 31U);  // the file's headers make one more
}

TEST(RaftTransfer, PiecesMayBeLostAndOvertakeEachOther) {
  RaftPair pair(30, raft::kChunkBytes);
  pair.carry = [&](const std::string&) -> std::optional<Duration> {
    if (pair.rng.chance(1, 5)) return std::nullopt;
    return std::chrono::milliseconds(pair.rng.below(100));
  };
  EXPECT_TRUE(pair.catches_up());
}

TEST(RaftTransfer, TheLogBehindASnapshotStaysUntilThePeerHasIt) {
  RaftPair pair(20, raft::kChunkBytes);
  bool begun = false, held = true;
  pair.carry = [&](const std::string& frame) -> std::optional<Duration> {
    if (!held || !is_frame(frame, raft::FrameKind::kChunk)) return kOneWay;
    begun = true;
    return std::nullopt;
  };
  EXPECT_TRUE(pair.loop.run_until([&] { return begun; }, std::chrono::minutes(1)));
  pair.write_and_compact();
  pair.write_and_compact();
  held = false;
  EXPECT_TRUE(pair.catches_up());
  EXPECT_EQ(pair.learner.node.metrics().snapshots_installed, 1U);

  pair.carry = {};
  pair.loop.run_for(std::chrono::minutes(1));
  pair.write_and_compact();
  const raft::NodeMetrics leader = pair.leader.node.metrics();
  EXPECT_EQ(leader.engine.first_index, leader.applied + 1) << "a peer that is gone holds nothing";
}

}  // namespace
}  // namespace steppe::sim
