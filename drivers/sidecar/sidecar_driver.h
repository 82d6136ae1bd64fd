#pragma once

#include <memory>
#include <string>
#include <vector>

#include "drivers/api/driver.h"

namespace steppe::sidecar {

// The driver "connect". It runs one fixed command of the agent's in the group's network namespace, by `plain`, a driver
// without isolation. That command starts as root and confines itself. So nothing that a job says reaches it: no config,
// environment or user, and no other command can be run in its task.
std::unique_ptr<drivers::Driver> make_driver(std::unique_ptr<drivers::Driver> plain, std::string program,
                                             drivers::ConfigList arguments);

}  // namespace steppe::sidecar
