#pragma once

#include <string>

#include "agent/cli/core/command.h"

namespace steppe::schema {
class Allocation;
}

namespace steppe::cli {

// The task that is meant: `wanted`, or the only one there is.
Result<std::string> task_of(const schema::Allocation& alloc, const std::string& wanted);

// One frame of the exec protocol as the server sends it.
struct ExecFrame {
  std::string out;
  std::string err;
  bool out_closed = false;
  bool exited = false;
  int64_t exit_code = 0;
};
Result<ExecFrame> parse_exec_frame(std::string_view text);
// A frame of standard input; without bytes, its end.
std::string input_frame(std::string_view bytes);

// The parameters `task` and `user`, by the flags of those names.
io::Task<Result<http::Query>> session_query(Context& context, const Flags& flags, std::string alloc_id);

// A command inside a task over a WebSocket, with this terminal or its streams; gives the command's own exit code. -i and -t say
// what is passed on.
io::Task<int> run_session(Context& context, const Flags& flags, std::string path, http::Query query);

}  // namespace steppe::cli
