#pragma once

#include <string>
#include <vector>

#include "init/io/child.h"
#include "init/io/loop.h"
#include "init/io/task.h"
#include "init/io/wait.h"

namespace steppe::network {

struct ProgramOutput {
  io::ExitStatus status;
  std::string text;  // standard output and standard error
};

// Runs a program to its end, with no environment but the one given. It is killed when the deadline comes first (kTimeout, kCancelled)
// or when it writes more than `most` bytes (kExhausted), unless the middle of its output may be dropped.
enum class Overflow : uint8_t { kKill, kDropMiddle };
io::Task<Result<ProgramOutput>> output_of(io::Loop& loop, io::Processes& processes, std::string program, std::vector<std::string> arguments,
                                          io::Deadline deadline, std::vector<std::string> environment = {}, size_t most = 256 << 10,
                                          Overflow overflow = Overflow::kKill);

}  // namespace steppe::network
