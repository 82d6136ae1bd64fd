#pragma once

#include <string>
#include <vector>

#include "agent/client/network/attachment.h"
#include "init/io/loop.h"
#include "init/io/task.h"

// A port map takes a port's packets before any socket of the host sees them, and the kernel reports no conflict.
namespace steppe::client {

// The programs that listen on these ports, such as "sshd (pid 612) on TCP 0.0.0.0:22": one for each port, and at most four.
io::Task<std::vector<std::string>> covered_listeners(io::Loop& loop, std::vector<network::PortMap> ports);

// kUnavailable names the programs. One that is just closing its port gets a second to do so.
io::Task<Result<>> require_free_ports(io::Loop& loop, std::vector<network::PortMap> ports);

// The same for a group, which may cover the `allowed` ports. It may also cover port 53, where most hosts have a stub resolver.
io::Task<Result<>> require_free_group_ports(io::Loop& loop, std::vector<network::PortMap> ports,
                                            std::vector<uint32_t> allowed);

}  // namespace steppe::client
