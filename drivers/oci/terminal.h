#pragma once

#include "drivers/executor/host.h"
#include "drivers/oci/volumes.h"

namespace steppe::oci {

// Mounts the container's /dev/pts. With `tty`, its first terminal becomes the container's standard streams and
// controlling terminal, and the executor logs what is written there as standard output.
Result<> mount_terminals(const Start& start, MountTree& tree, executor::Launch& launch);

// Lets the user open that terminal again, as /dev/stdout.
Result<> give_terminal_to(uint32_t uid, const executor::Launch& launch);

}  // namespace steppe::oci
