#pragma once

#include <functional>
#include <memory>

#include "init/io/loop.h"
#include "init/io/stream.h"

namespace steppe::io {

using MakeSocket = std::function<Result<int>()>;
// Calls `make` once and returns its descriptor. It may choose a network namespace before, or set an option after.
using SocketOpener = std::function<Result<int>(const MakeSocket& make)>;

// As make_posix_network(), but outgoing connections get their sockets from `open`.
std::unique_ptr<Network> make_posix_network(Loop& loop, SocketOpener open);

}  // namespace steppe::io
