#pragma once

#include <string>

#include "agent/schema/rollout.pb.h"

namespace steppe::machine_api {

// Adds the boot disks and the connected network cards, with the modules that they need. `root` ends in a slash. Blocks.
void describe_needed_drivers(const std::string& root, schema::MachineReport& report);

}  // namespace steppe::machine_api
