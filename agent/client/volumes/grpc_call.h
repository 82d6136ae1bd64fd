#pragma once

#include <string>

#include "init/io/stream.h"

namespace steppe::client {

// One unary gRPC call (grpc/doc/PROTOCOL-HTTP2.md) on a stream of its own, without TLS. `path` is "/package.Service/Method".
// Gives the reply's bytes, at most 2 MiB. A status other than OK is an error with the nearest code and the peer's message.
io::Task<Result<std::string>> grpc_call(io::Stream& stream, std::string path, std::string request,
                                        io::Deadline deadline);

}  // namespace steppe::client
