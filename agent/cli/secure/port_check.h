#pragma once

#include <string>
#include <vector>

#include "init/io/loop.h"
#include "init/io/stream.h"

namespace steppe::cli {

// Connects to all of these HOST:PORT addresses at once. Returns those that take no connection, in the order given.
io::Task<std::vector<std::string>> closed_ports(io::Loop& loop, io::Network& network,
                                                std::vector<std::string> addresses);

}  // namespace steppe::cli
