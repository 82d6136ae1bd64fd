#pragma once

#include <string>
#include <vector>

#include "agent/schema/rollout.pb.h"

namespace steppe::profiles {

// Says which module the kernel arguments would take from the machine's boot disk, or from its last connected network
// card. Returns "" if they leave it both, or if its agent does not report them. Pure.
std::string blocked_driver(const schema::MachineReport& report, const std::vector<std::string>& arguments);

}  // namespace steppe::profiles
