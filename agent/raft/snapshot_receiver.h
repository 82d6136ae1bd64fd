#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "agent/raft/snapshot.h"
#include "agent/raft/state_machine.h"
#include "init/io/scope.h"

namespace steppe::raft {

// Takes the bytes of a snapshot file as they arrive. It checks them and builds the state from them while the disk writes
// those before, so a transfer takes as long as the slower of the two. Loop thread only, one call at a time.
class SnapshotReceiver {
 public:
  // `file` is empty. `staged` may be null.
  SnapshotReceiver(io::Loop& loop, std::unique_ptr<io::File> file, std::unique_ptr<StagedState> staged)
      : file_(std::move(file)), staged_(std::move(staged)), writes_(loop) {}

  // kCorrupt, or the disk's error about earlier bytes. Holds two batches of a few megabytes at most.
  io::Task<Result<>> append(std::string_view bytes);
  // The file is whole, checked and durable.
  io::Task<Result<SnapshotPoint>> finish();
  // Waits for the write that is under way. Required before destruction.
  io::Task<void> settle() { return writes_.join(); }

  // Nothing is staged afterwards. Null also when the machine refused a piece: restoring from the file then says why.
  std::unique_ptr<StagedState> take_staged() { return std::move(staged_); }

 private:
  io::Task<Result<>> start_write();
  io::Task<void> write();

  std::unique_ptr<io::File> file_;
  std::unique_ptr<StagedState> staged_;
  SnapshotParser parser_;
  std::string gathered_, writing_;
  uint64_t end_ = 0;
  Result<> written_;
  io::Scope writes_;
};

}  // namespace steppe::raft
