#pragma once

#include "agent/client/client.h"

namespace steppe::client {

// Takes the update locks of all allocations, for a reboot. The error names one whose task holds its lock.
Result<std::vector<kernel::Fd>> take_reboot_locks(const Client& client);

}  // namespace steppe::client
