#pragma once

#include <string>

#include "agent/cli/core/command.h"
#include "agent/http/command_link/together.h"

namespace steppe::cli {

// Reads one path again and again, by blocking queries. The context outlives it.
class BlockingRead {
 public:
  // `list_key` is as for Context::get_into().
  BlockingRead(Context& context, std::string path, std::string list_key = {})
      : context_(context), path_(std::move(path)), list_key_(std::move(list_key)) {}

  // The first call answers at once. A later one waits for a change, at most until about `until` and for 30 seconds.
  io::Task<Result<>> next(google::protobuf::Message& into, MonoTime until);

 private:
  Context& context_;
  const std::string path_, list_key_;
  uint64_t index_ = 0;
};

// For run_together(), where each step needs a connection.
inline constexpr size_t kWritesTogether = 24;

}  // namespace steppe::cli
