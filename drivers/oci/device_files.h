#pragma once

#include "drivers/oci/volumes.h"

namespace steppe::oci {

// Mounts a writable /dev with pts, shm, mqueue, the usual devices and those that the task was given. A node that the
// container makes there cannot be opened, unless it is privileged: then it has all of the host's.
Result<> mount_devices(const Start& start, MountTree& tree);

}  // namespace steppe::oci
