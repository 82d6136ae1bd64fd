#pragma once

#include <string>

#include "drivers/api/container_options.h"
#include "init/sys/kernel/fd.h"

namespace steppe::client {

// Opens the file of `image = "oci-archive:PATH"` or "docker-archive:PATH". A relative path begins in the task's directory;
// /local, /secrets and /alloc are the task's. Any other is the host's, and kDenied unless the node allows host paths.
Result<kernel::Fd> open_image_archive(const drivers::ContainerOptions& options, const std::string& task_dir,
                                      const std::string& path);

}  // namespace steppe::client
