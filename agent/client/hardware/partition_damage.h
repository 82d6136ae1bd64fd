#pragma once

#include <string>
#include <vector>

#include "init/sys/health/fault.h"
#include "init/sys/kernel/fd.h"

namespace steppe::client {

// Finds that a machine's state or data partition needs a full repair. On an ordinary host it finds nothing.
class PartitionDamage {
 public:
  explicit PartitionDamage(std::string root) : root_(std::move(root)) {}

  // Blocks.
  std::vector<health::Fault> examine();

 private:
  bool xfs_asks_for_repair();

  std::string root_;
  kernel::Fd kernel_log_;  // is at the first record that has not been read
  bool xfs_is_damaged_ = false;
};

}  // namespace steppe::client
