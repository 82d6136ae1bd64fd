#pragma once

#include <memory>
#include <string>

#include "init/io/child.h"
#include "init/io/loop.h"

namespace steppe::io {

// As make_posix_processes(), for children that start in this working directory. If it is empty, they start in ours.
std::unique_ptr<Processes> make_posix_processes_in(Loop& loop, std::string directory);

}  // namespace steppe::io
