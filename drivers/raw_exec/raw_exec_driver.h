#pragma once

#include <memory>

#include "drivers/api/driver.h"
#include "drivers/api/plugin_options.h"
#include "drivers/executor/host.h"
#include "init/sys/kernel/program_view.h"

namespace steppe::raw_exec {

using Options = drivers::RawExecOptions;

// Runs commands as they are: no isolation, the agent's user unless the task names one. Below the same executor as every
// task, so that output, exit codes and stopping work alike. `name` is the driver's in its tasks' handles. With `programs`,
// tasks find those on a host that has none.
std::unique_ptr<drivers::Driver> make_driver(std::shared_ptr<const executor::Host> host, Options options, std::string name = "raw_exec",
                                             std::optional<kernel::ProgramSources> programs = {});

}  // namespace steppe::raw_exec
