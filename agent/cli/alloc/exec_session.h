#pragma once

#include <string>

#include "agent/cli/core/command.h"

namespace steppe::schema {
class Allocation;
}

namespace steppe::cli {

// The task that is meant: `wanted`, or the only one there is.
Result<std::string> task_of(const schema::Allocation& alloc, const std::string& wanted);

// A command inside a task over a WebSocket, with this terminal or its streams; gives the command's own exit code. -i and -t say
// what is passed on.
io::Task<int> run_session(Context& context, const Flags& flags, std::string path, http::Query query);

}  // namespace steppe::cli
