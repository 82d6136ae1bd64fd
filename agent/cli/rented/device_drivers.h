#pragma once

#include <string>
#include <vector>

#include "init/boot/module_index.h"

// Compares devices with an image's modules by modalias, because the running kernel may have other drivers built in.
namespace steppe::rented {

struct DrivenDevice {
  std::string modalias;
  std::string driver;  // is the running kernel's

  bool operator==(const DrivenDevice&) const = default;
};

// Returns the devices that need a module before a disk or card works: itself, and the controllers above it.
// `in_sysfs` is such as "/sys/class/net/eth0". Blocks.
std::vector<DrivenDevice> devices_behind(const std::string& in_sysfs);

// Returns those for which the index has no module.
std::vector<DrivenDevice> without_driver(std::vector<DrivenDevice> devices, const boot::ModuleIndex& index);

}  // namespace steppe::rented
