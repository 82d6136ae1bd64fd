#pragma once

#include <map>
#include <string>

#include "init/io/hang_guard.h"
#include "init/sys/kernel/beneath.h"

namespace steppe::client {

// The disk space that volumes take. One is counted at a time, and a large one once a minute. Loop thread only.
class VolumeSizes {
 public:
  explicit VolumeSizes(io::Loop& loop) : loop_(loop) {}

  // kTimeout for a share that does not answer.
  io::Task<Result<kernel::Beneath::Usage>> of(std::string path, std::stop_token stop);

 private:
  struct Counted {
    io::HangGuard guard;
    Result<kernel::Beneath::Usage> usage = kernel::Beneath::Usage();
    MonoTime holds_until;
  };

  io::Loop& loop_;
  io::Permits turn_{loop_, 1};
  std::map<std::string, Counted> counted_;
};

}  // namespace steppe::client
