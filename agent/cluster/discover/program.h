#pragma once

#include <stop_token>
#include <vector>

#include "agent/cluster/discover/provider.h"
#include "init/io/loop.h"
#include "init/io/stream.h"
#include "init/io/task.h"

namespace steppe::discover {

// Runs the command of `exec=`, split at spaces and without a shell's expansions, with the agent's environment. It prints
// addresses or names, with `port` unless they have their own, separated by white space. It is killed after 30 s or 64 KiB.
io::Task<Result<std::vector<io::Address>>> find_by_program(io::Loop& loop, const Provider& provider, uint16_t port,
                                                           std::stop_token stop);

}  // namespace steppe::discover
