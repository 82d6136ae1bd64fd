#pragma once

#include <memory>
#include <string>

#include "drivers/api/device_host.h"
#include "drivers/api/device_options.h"
#include "drivers/devices/huge_pages.h"
#include "init/base/log.h"
#include "init/io/loop.h"

namespace steppe::devices {

struct NodeFacts {
  std::string name;
  std::string state_dir;  // exists
  HugePages huge_pages;
};

// (blocks) The devices of this machine. `loop` outlives them.
std::unique_ptr<drivers::DeviceHost> open_local_devices(io::Loop& loop, const log::Logger& logger,
                                                        drivers::DeviceOptions options, NodeFacts node);

}  // namespace steppe::devices
