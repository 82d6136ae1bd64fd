#pragma once

#include <memory>

#include "init/io/loop.h"
#include "init/io/stream.h"

namespace steppe::io {

// Takes ownership of a non-blocking socket that listens already. `loop` outlives the result.
std::unique_ptr<Listener> adopt_listener(Loop& loop, int fd);

}  // namespace steppe::io
