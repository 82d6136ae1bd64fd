#pragma once

#include <string>

#include "agent/raft/snapshot.h"
#include "agent/state/persist.h"
#include "init/io/wait.h"

namespace steppe::server {

// A snapshot of the state as raft takes it, piece by piece.
class StateImage final : public raft::SnapshotSource {
 public:
  StateImage(state::Snapshot snapshot, io::Loop& loop) : loop_(loop), writer_(std::move(snapshot)) {}

  // The writer closes chunks at its own size; raft's are bounded by kMaxSnapshotChunk. The loop does none of the work.
  io::Task<Result<std::string>> next() override {
    if (rest_.empty()) {
      auto work = [this] { return writer_.next_chunk(); };
      rest_ = co_await io::run_blocking(loop_, std::move(work));
    }
    std::string piece = rest_.substr(0, raft::kMaxSnapshotChunk);
    rest_.erase(0, piece.size());
    co_return piece;
  }

 private:
  io::Loop& loop_;
  state::PersistWriter writer_;
  std::string rest_;
};

}  // namespace steppe::server
