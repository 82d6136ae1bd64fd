#pragma once

#include <map>
#include <string>
#include <utility>

#include "drivers/api/container.h"

namespace steppe::client {

// The HEALTHCHECK of each task's image, by allocation id and task. A hook of the task learns it, and the allocation's
// hook for services runs it. Loop thread only.
using ImageChecks = std::map<std::pair<std::string, std::string>, drivers::HealthCommand>;

}  // namespace steppe::client
