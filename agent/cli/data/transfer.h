#pragma once

#include <string>

#include "agent/cli/core/command.h"

namespace steppe::cli {

// The requests and progress lines of a command that runs for long.
class Transfer {
 public:
  explicit Transfer(Context& context) : context_(context), next_line_(context.loop().now() + kLinePeriod) {}

  // Once the agent has answered, a request is repeated for two minutes while a node or server is away.
  io::Task<Result<>> ask(std::string method, std::string path, http::Query query, google::protobuf::Message& reply,
                         std::string body = {});
  // Prints a line every few seconds.
  void progress(std::string_view step, uint64_t done, uint64_t total);

 private:
  static constexpr Duration kLinePeriod = std::chrono::seconds(5);

  Context& context_;
  MonoTime next_line_;
  bool answered_ = false;
};

}  // namespace steppe::cli
