#pragma once

#include <string>

#include "init/io/loop.h"
#include "init/io/task.h"
#include "init/io/wait.h"

namespace steppe::resolver {

// Whether the name servers say that the name has no address. False also if they fail or do not answer. Loop thread only.
io::Task<bool> is_unknown_name(io::Loop& loop, std::string host, io::Deadline deadline);

}  // namespace steppe::resolver
