#pragma once

#include <functional>
#include <memory>

#include "init/io/loop.h"
#include "init/io/stream.h"

namespace steppe::io {

// Takes the place of socket(2), to set an option or to choose a network namespace. The caller owns the descriptor.
using SocketOpener = std::function<Result<int>(int family, int type)>;

// As make_posix_network(), but outgoing connections get their sockets from `open`.
std::unique_ptr<Network> make_posix_network(Loop& loop, SocketOpener open);

}  // namespace steppe::io
