#pragma once

#include "drivers/oci/volumes.h"

namespace steppe::oci {

// Lets programs find the GPU driver's files, which are mounted below /usr/local/nvidia, without any variable: by links in
// the image's library directory, by the loader's cache, and by the ICD files of OpenCL, EGL and Vulkan. It writes to
// the container's own layer, so it comes before the volumes.
Result<> announce_gpu_libraries(const Start& start, const MountTree& tree);

}  // namespace steppe::oci
