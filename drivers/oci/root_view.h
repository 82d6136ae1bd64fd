#pragma once

#include "drivers/oci/volumes.h"

// What monitoring tasks bind on a node with host_path_root: its root, as metrics exporters do, and its directory of
// allocations, as log shippers do. Both are read-only and need allow_privileged. Neither has the node's state or a task's
// secrets.
namespace steppe::oci {

bool binds_node_view(const Start& start, const drivers::ContainerMount& mount);
Result<> mount_node_view(const Start& start, const drivers::ContainerMount& mount, MountTree& tree);

}  // namespace steppe::oci
