#pragma once

#include "init/base/rng.h"
#include "init/io/wait.h"
#include "init/sys/kernel/fd.h"

namespace steppe::dns {

// The DNS process: serves the ports and the table that one agent after another gives it (control.h). `agents` listens
// on a Unix socket, and `socket_file` is that socket's file.
//
// It returns when no agent is connected and either of these holds:
//   - the last agent has not asked it to stay: no allocation runs on the node
//   - the socket's file is gone: a newer process has taken over, or the data directory was deleted
io::Task<void> serve_agents(io::Loop& loop, Rng& rng, kernel::Fd agents, kernel::Fd socket_file);

}  // namespace steppe::dns
