#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "agent/raft/node.h"
#include "agent/raft/snapshot_receiver.h"

namespace steppe::raft {

// What members send each other, in the first byte: an engine message; a piece of a snapshot file; the
// answer to a piece; a probe and its answer (timing.h); the term of a leader that is being stopped. Append-only.
enum class FrameKind : uint8_t { kMessage = 0, kChunk = 1, kChunkAck = 2, kProbe = 3, kProbeAnswer = 4, kStopping = 5 };

// A piece of the file of the snapshot at `index`, sent until it is acknowledged. `transfer` tells one
// attempt from another.
struct ChunkFrame {
  uint64_t transfer = 0;
  Index index = 0;
  Term term = 0;
  uint64_t offset = 0;
  uint64_t total = 0;
  std::string bytes;
};
struct ChunkAckFrame {
  uint64_t transfer = 0;
  uint64_t next = 0;  // the offset that is wanted; total when the file is whole; kRefused
  static constexpr uint64_t kRefused = UINT64_MAX;
};
std::string encode_frame(const ChunkFrame& frame);
std::string encode_frame(const ChunkAckFrame& frame);
std::optional<ChunkFrame> decode_chunk(std::string_view bytes);
std::optional<ChunkAckFrame> decode_chunk_ack(std::string_view bytes);

inline constexpr size_t kChunkBytes = 256 << 10;
// Of a snapshot file, written or received: one sync of a gigabyte would hold up the log's own on the same disk.
inline constexpr uint64_t kSyncedAtOnce = 4 << 20;
inline constexpr uint64_t kChunksInFlight = 8;  // to one peer; fewer than its queue holds
// Of log in the leader's memory for a peer that is sent a snapshot; beyond it the peer gets another snapshot.
inline constexpr uint64_t kMaxSparedLog = 256 << 20;
inline constexpr int kChunkAttempts = 30;
inline constexpr uint64_t kMaxSnapshotFile = uint64_t{64} << 30;
inline constexpr const char* kReceivePart = "receive.part";

// A snapshot on its way to a peer.
struct Node::Transfer {
  explicit Transfer(io::Loop& loop) : changed(loop) {}
  io::Event changed;
  uint64_t id = 0;
  Index index = 0;  // of the snapshot, whose file stays meanwhile
  uint64_t acked = 0;
  bool refused = false;
};

// A snapshot on its way from the leader, and the queue of its pieces.
struct Node::Incoming {
  explicit Incoming(io::Loop& loop) : frames(loop, 64) {}
  io::Task<void> drop_receiver();

  io::Channel<std::pair<PeerId, std::string>> frames;
  std::unique_ptr<SnapshotReceiver> receiver;
  std::unique_ptr<StagedState> staged;  // of `whole`
  uint64_t transfer = 0;
  PeerId from = 0;
  uint64_t received = 0;
  std::optional<SnapshotPoint> whole;  // kReceivePart holds this one, durable and checked
  bool accepted = false;               // it was given to the engine: kept until the Ready that installs it, or none
};

}  // namespace steppe::raft
