#pragma once

#include "drivers/api/driver.h"
#include "drivers/isolate/account.h"

namespace steppe::isolate {

// Refuses propagation that the task may not have, or that its source cannot give. Blocks.
enum class Privileged : uint8_t { kNo, kYes };
Result<> check_propagation(const std::vector<drivers::Mount>& mounts, Privileged privileged);
// Carries out Mount::adopt. Blocks.
Result<> adopt_volumes(const std::vector<drivers::Mount>& mounts, const Account& account);

}  // namespace steppe::isolate
