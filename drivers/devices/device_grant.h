#pragma once

#include <string>
#include <vector>

#include "drivers/api/device_host.h"
#include "drivers/api/device_options.h"
#include "drivers/devices/nvidia_files.h"

namespace steppe::devices {

// A device, and what a task needs to use it.
struct Offer {
  drivers::Device device;
  std::vector<std::string> nodes;       // the same paths on the host and in the task
  const NvidiaFiles* nvidia = nullptr;  // outlives the offer
  std::string rocm_id;
};

// The two methods of drivers::DeviceHost, for the node's `offers`, whose GPUs are in the order of their addresses.
std::map<std::string, std::string> device_variables(const std::vector<Offer>& offers,
                                                    const std::vector<std::string>& ids, drivers::Isolation isolation);
// (blocks) Opens the files that are to be mounted.
Result<> grant_devices(const drivers::DeviceOptions& options, const std::vector<Offer>& offers,
                       const drivers::DeviceRequest& request, drivers::TaskConfig& task);

}  // namespace steppe::devices
