#pragma once

#include "init/sys/kernel/beneath.h"

namespace steppe::client {

// A task holds its update lock by flock(2) on this file of its allocation. The first line may give a reason.
inline constexpr const char* kUpdateLockFile = "alloc/update.lock";

// Takes the lock without waiting, and holds it while the descriptor is open. That is invalid if there is no such file.
// The only error is that a task holds the lock, and its text names the reason.
Result<kernel::Fd> take_update_lock(const kernel::Beneath& alloc_dir);

}  // namespace steppe::client
