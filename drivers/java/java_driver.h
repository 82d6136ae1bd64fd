#pragma once

#include <memory>
#include <string>

#include "drivers/launcher/launcher_driver.h"

namespace steppe::java {

// Runs a jar or a class on the `java` that `search_path` leads to, isolated as a task of `exec` is.
std::unique_ptr<drivers::Driver> make_driver(launcher::Isolation isolation, std::string search_path);

}  // namespace steppe::java
