#include "agent/client/updates/update_machine.h"

#include "init/base/assert.h"

namespace steppe::client {

bool UpdateMachine::want(const UpdateWish& wish) {
  if (state_ == State::kStopping || wish == wish_) return false;

  wish_ = wish;
  if (!wish.version && !wish.stop) {
    files_.reset();  // Files that nothing waits for are swept.
    state_ = State::kIdle;
  } else if (wish.version && files_ != std::pair(*wish.version, wish.other_groups)) {
    files_.reset();
    state_ = State::kDownloading;
  } else {
    state_ = State::kAwaitingLock;
  }
  return true;
}

void UpdateMachine::downloaded() {
  STEPPE_ASSERT(state_ == State::kDownloading);
  files_ = std::pair(wish_.version.value_or(0), wish_.other_groups);
  state_ = State::kAwaitingLock;
}

void UpdateMachine::download_failed() {
  STEPPE_ASSERT(state_ == State::kDownloading);
  state_ = State::kFailed;
}

void UpdateMachine::lock_taken() {
  STEPPE_ASSERT(state_ == State::kAwaitingLock);
  state_ = wish_.stop ? State::kStopping : State::kReady;
}

void UpdateMachine::hold_over() {
  STEPPE_ASSERT(state_ == State::kReady);
  state_ = State::kDownloaded;
}

}  // namespace steppe::client
