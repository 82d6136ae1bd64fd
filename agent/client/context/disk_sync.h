#pragma once

#include <string>

#include "init/io/hang_guard.h"
#include "init/io/wait.h"

namespace steppe::client {

// Syncs a directory's file system in the background. All who ask within a moment share one syncfs(2), so no start waits
// for the disk. Loop thread only.
class DiskSync {
 public:
  static constexpr Duration kGather = std::chrono::seconds(2);

  DiskSync(io::Loop& loop, std::string directory) : loop_(loop), directory_(std::move(directory)) {}

  // Succeeds when all that was written before the call is on the disk.
  io::Task<Result<>> await_synced(std::stop_token stop);

 private:
  io::Loop& loop_;
  const std::string directory_;
  io::HangGuard disk_{loop_};
  io::Permits turn_{loop_, 1};
  MonoTime synced_until_;
};

}  // namespace steppe::client
