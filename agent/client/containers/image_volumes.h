#pragma once

#include <string>
#include <vector>

#include "drivers/api/container_config.h"
#include "drivers/api/container_options.h"

namespace steppe::schema {
class Allocation;
class Task;
}  // namespace steppe::schema

// A node's part of agent/model/groups/image_volumes.h.
namespace steppe::client {

struct ImageVolume {
  std::string path, name;
};

// Returns the volumes for those of the image's `declared` paths at which the task mounts nothing, in the order in which
// the driver mounts them. None outside a Compose project.
std::vector<ImageVolume> image_volumes_of(const schema::Allocation& alloc, const schema::Task& task,
                                          const drivers::ContainerConfig& config,
                                          const std::vector<std::string>& declared);

drivers::ContainerMount mount_of(const ImageVolume& volume);

// (blocks) False on a machine without a data partition, where a task with a named volume does not start.
bool can_keep_volumes(const drivers::ContainerOptions& options);

struct AttemptPlace {
  std::string data_root, space, attempt;
};

// (blocks) Release 0.2.0 keeps these volumes in the attempt's directory, which the driver removes. This renames them into
// the named volumes, and the mounts of a running container follow. It may be repeated after a crash at any point.
Result<> adopt_image_volumes(const AttemptPlace& place, const std::vector<ImageVolume>& volumes);

}  // namespace steppe::client
