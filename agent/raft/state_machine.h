#pragma once

#include <memory>
#include <span>

#include "agent/raft/snapshot.h"
#include "agent/raft/types.h"
#include "init/base/result.h"
#include "init/io/task.h"

namespace steppe::raft {

// A state that is built beside the machine's own while its snapshot arrives. It may be dropped at any point.
class StagedState {
 public:
  virtual ~StagedState() = default;
  // The pieces of the image, in order. No further calls after an error.
  virtual Result<> feed(std::string_view piece) = 0;
  // StateMachine::restore() from all pieces.
  virtual io::Task<Result<>> install() = 0;
};

// What the log drives. All members are called on the node's loop thread, in log order.
class StateMachine {
 public:
  virtual ~StateMachine() = default;
  // Committed entries with data, each exactly once since the last restore(), never out of order. Gaps in
  // the indexes are entries without data for the machine. What it refuses it refuses on every member
  // alike, and that is no error. On an error the node stops, and takes no snapshot of what is there now:
  // the next start, perhaps of another version, gets the entry again.
  virtual Result<> apply(std::span<const Entry> committed) = 0;
  // A consistent image as of the last apply(), cheap to take; read in pieces while later entries apply.
  virtual std::unique_ptr<SnapshotSource> capture() = 0;
  // Replaces everything. On an error the node stops.
  virtual io::Task<Result<>> restore(SnapshotSource& image) = 0;
  // Null: a leader's snapshot is restored from its file, too.
  virtual std::unique_ptr<StagedState> stage() { return nullptr; }
};

}  // namespace steppe::raft
