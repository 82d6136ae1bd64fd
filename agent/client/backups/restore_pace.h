#pragma once

#include <string>

#include "init/io/wait.h"

namespace steppe::client {

// restic writes a restore's files by itself, and reads the repository through the agent. Holding back what it reads
// until those files are written out keeps their unsynced bytes few. Loop thread only.
class RestorePace {
 public:
  RestorePace(io::Loop& loop, std::string directory) : loop_(loop), directory_(std::move(directory)) {}

  // Returns when restic may have so many more bytes.
  io::Task<Result<>> admit(uint64_t bytes, std::stop_token stop);
  // A failed write is reported once, and restic would only try the read again.
  const Result<>& written() const { return written_; }

 private:
  io::Loop& loop_;
  const std::string directory_;
  io::Permits turn_{loop_, 1};
  uint64_t admitted_ = 0, steps_ = 0;  // since the last walk of the tree, and in it
  Result<> written_;
};

}  // namespace steppe::client
