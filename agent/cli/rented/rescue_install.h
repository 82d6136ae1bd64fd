#pragma once

#include "agent/cli/core/command.h"

namespace steppe::rented {

// Whether the flags of `machine install` mean the computer that the command runs on, instead of a machine.
bool installs_this_computer(const cli::Flags& flags);

// Checks the disk, the network, the token, the image's signature and its drivers. Only then does it install, and
// reboot. Returns the exit code.
io::Task<int> install_this_computer(cli::Context& context, const cli::Flags& flags);

}  // namespace steppe::rented
