#pragma once

#include <sys/mount.h>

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
  uint64_t nodev = MOUNT_ATTR_NODEV;  // for its mounts; 0 when it is privileged or has a device policy
  bool systemd = false;               // podman's systemd mode
};

// Mounts the task's directories, the job's volumes and binds, and the image's VOLUMEs, parents before what lies in them.
// Returns those that are to become the container's user's.
Result<std::vector<kernel::Fd>> mount_volumes(const Start& start, MountTree& tree);

}  // namespace steppe::oci
