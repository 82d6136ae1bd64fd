#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>

// Where one allocation is on its way to being replaced (agent/model/updates/protocol.h). Pure.
//
//   state          event                                   next
//   any            nothing is wanted any more              idle
//   any            a wish for files that are not there     downloading: also after a failure, since the wish is new
//   any            any other new wish                      awaiting lock
//   downloading    all files are there                     awaiting lock
//   downloading    more tries are futile, or it is off     failed: the old version runs on
//   awaiting lock  the lock is taken, for an order         ready
//   awaiting lock  the lock is taken, for a stop           stopping
//   ready          no stop has come in time                downloaded: the task may have its lock again
//   stopping       any                                     stopping
//
// So a stop is carried out only with the successors' files on the node and the lock in its hands.
namespace steppe::client {

// What the servers want of the allocation.
struct UpdateWish {
  std::optional<uint64_t> version = {};  // whose files are needed
  size_t other_groups = 0;  // successors that are not of the allocation's group
  uint64_t turn = 0;
  bool stop = false;
  friend bool operator==(const UpdateWish&, const UpdateWish&) = default;
};

class UpdateMachine {
 public:
  enum class State : uint8_t { kIdle, kDownloading, kFailed, kAwaitingLock, kReady, kDownloaded, kStopping };

  // Returns whether the work of the state before has to be abandoned.
  bool want(const UpdateWish& wish);
  // Each of these requires the state in which the table has it.
  void downloaded();
  void download_failed();
  void lock_taken();
  void hold_over();

  State state() const { return state_; }
  const UpdateWish& wish() const { return wish_; }
  // Whether the node keeps the update lock, if it has it.
  bool keeps_lock() const {
    return state_ == State::kAwaitingLock || state_ == State::kReady || state_ == State::kStopping;
  }

 private:
  State state_ = State::kIdle;
  UpdateWish wish_;
  std::optional<std::pair<uint64_t, size_t>> files_;  // the version and the other groups of the last whole download
};

}  // namespace steppe::client
