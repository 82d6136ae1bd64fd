#pragma once

#include <string>

#include "init/io/stream.h"

namespace steppe::grpc {

struct Target {
  std::string path;  // "/package.Service/Method"
  std::string authority = "localhost";
  std::string scheme = "http";  // "https" when the stream is TLS
};

// One unary call (grpc/doc/PROTOCOL-HTTP2.md) on a stream of its own. Gives the reply's bytes, at most 2 MiB. A status
// other than OK is an error with the nearest code and the peer's message.
io::Task<Result<std::string>> call_unary(io::Stream& stream, Target target, std::string request, io::Deadline deadline);

}  // namespace steppe::grpc
