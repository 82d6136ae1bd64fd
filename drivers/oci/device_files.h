#pragma once

#include "drivers/oci/device_policy.h"
#include "drivers/oci/volumes.h"

namespace steppe::oci {

// Mounts a writable /dev with shm, mqueue, the usual devices and those that the task was given, for which it returns
// the rules. The nodes are the container's own, so it can change their owners. A privileged one gets all of the host's.
Result<std::vector<DeviceRule>> mount_devices(const Start& start, MountTree& tree);

// For a container whose mounts are nodev: provides /dev/net/tun, which VPN images would otherwise make themselves.
Result<> provide_tunnel(const Start& start, MountTree& tree, isolate::PlanBuilder& plan);

// For a volume such as "/dev/null:/etc/motd". Invalid unless `host_path` is a device that every container may open.
Result<kernel::DetachedMount> mount_default_device(const Start& start, const std::string& host_path);

}  // namespace steppe::oci
