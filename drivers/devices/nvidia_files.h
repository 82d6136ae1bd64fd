#pragma once

#include <map>
#include <string>
#include <vector>

#include "drivers/api/device_options.h"

namespace steppe::devices {

// The user-space half of NVIDIA's driver. It has to be of the kernel module's version, so tasks get the host's.
struct NvidiaFiles {
  std::string nvml;  // the path of libnvidia-ml.so.1; empty: not installed
  // Paths of the host by the path below the task's directory for them: "lib64/libcuda.so.1", "bin/nvidia-smi".
  std::map<std::string, std::string> for_tasks;
};

// (blocks)
NvidiaFiles find_nvidia_files(const drivers::DeviceOptions& options);

// (blocks) Makes /dev/nvidiactl, the two nodes of nvidia-uvm and, unless `minor` is negative, /dev/nvidiaN, where they
// are missing: the driver registers none with devtmpfs. Returns the paths of those that exist, without `root`.
std::vector<std::string> make_nvidia_nodes(const std::string& root, int64_t minor);

// (blocks) Whether the module nvidia-uvm, which CUDA needs and no device asks for, is loaded.
bool has_nvidia_uvm(const std::string& root);

}  // namespace steppe::devices
