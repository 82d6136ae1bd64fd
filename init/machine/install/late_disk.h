#pragma once

#include <stop_token>
#include <string>

#include "init/io/child.h"
#include "init/io/loop.h"
#include "init/io/task.h"

namespace steppe::install {

// A machine that has started from the network or a disc does not know that it has a disk, and so does not wait for one.
// While it has no configuration, this watches for a disk with an installation, and mounts it. Returns true once /state is
// on a disk. Returns false at `stop`, and at once on a machine that has found its disk.
io::Task<bool> take_up_late_disk(io::Loop& loop, io::Processes& processes, std::string root, std::stop_token stop);

}  // namespace steppe::install
