#pragma once

#include "agent/client/api/usage.h"
#include "init/sys/kernel/file_access.h"

namespace steppe::client {

// What the kernel says of the host at one moment.
struct HostReading {
  HostSample sample;                            // the caller sets its time
  std::optional<kernel::FileSystemUsage> disk;  // of the allocations' directory
};

// (blocks)
HostReading read_host(const std::string& alloc_dir);

}  // namespace steppe::client
