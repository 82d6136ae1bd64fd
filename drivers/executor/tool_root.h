#pragma once

#include "init/sys/kernel/fd.h"
#include "init/sys/kernel/process.h"

namespace steppe::executor {

// Makes a mount namespace whose root is the detached mount `tools`. The task's root is at /task there. Its /proc, /sys,
// /dev, directories and name files are also at their usual paths. Nothing else of the host is mounted. Blocks.
Result<kernel::Fd> make_tool_namespace(const kernel::Process& task, const kernel::Fd& tools);

}  // namespace steppe::executor
