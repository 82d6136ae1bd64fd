#pragma once

#include "drivers/executor/host.h"

namespace steppe::oci {

// Binds the ports for TCP and UDP and hands the sockets to the executor, so that no program of the host can take one
// while the container runs, with or without an agent. kUnavailable: one is in use.
Result<> hold_ports(const std::vector<drivers::Container::Port>& ports, executor::Launch& launch);

}  // namespace steppe::oci
