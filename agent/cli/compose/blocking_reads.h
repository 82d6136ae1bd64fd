#pragma once

#include <string>
#include <vector>

#include "agent/cli/core/command.h"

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

// Runs the requests side by side, 24 at a time, and returns the first failure when all have ended.
io::Task<Result<>> run_together(io::Loop& loop, std::vector<io::Task<Result<>>> requests);

}  // namespace steppe::cli
