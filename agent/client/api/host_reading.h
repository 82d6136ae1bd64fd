#pragma once

#include "agent/client/api/usage.h"
#include "init/io/hang_guard.h"
#include "init/sys/kernel/file_access.h"

namespace steppe::client {

// What the kernel says of the host at one moment.
struct HostReading {
  HostSample sample;
  std::optional<kernel::FileSystemUsage> disk;  // of the allocations' directory, if it answers
};

class HostReader {
 public:
  explicit HostReader(io::Loop& loop) : loop_(loop), disk_(loop) {}

  // From /proc, which waits for no disk.
  HostSample sample() const;
  io::Task<HostReading> read(std::string alloc_dir);

 private:
  io::Loop& loop_;
  io::HangGuard disk_;
};

}  // namespace steppe::client
