#pragma once

#include <memory>
#include <string_view>

#include "init/io/loop.h"
#include "init/io/stream.h"
#include "init/sys/kernel/fd.h"

// The agent's own connections to private ports.
namespace steppe::network {

// Its connections pass the filter of that allocation's ports on this node, and of no other's.
std::unique_ptr<io::Network> network_with_pass(io::Loop& loop, std::string_view alloc_id);
// Its connections start in a network namespace. `space` outlives it.
std::unique_ptr<io::Network> network_inside(io::Loop& loop, const kernel::Fd& space);

}  // namespace steppe::network
