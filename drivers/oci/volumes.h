#pragma once

#include <optional>
#include <string>
#include <vector>

#include "drivers/api/container_options.h"
#include "drivers/api/driver.h"
#include "drivers/oci/mount_tree.h"
#include "init/sys/kernel/beneath.h"

namespace steppe::oci {

// What one start works with. Everything outlives it.
struct Start {
  const drivers::ContainerOptions& options;
  const drivers::TaskConfig& task;
  const drivers::ContainerConfig& config;
  const kernel::Beneath& data_root;
  const kernel::Beneath& scratch;  // of this attempt; removed with it
  std::vector<std::string>& warnings;
};

// Mounts the task's directories, the job's volumes and binds, and the image's VOLUMEs, parents before what lies in them.
Result<> mount_volumes(const Start& start, MountTree& tree);

}  // namespace steppe::oci
