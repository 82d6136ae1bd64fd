#pragma once

#include <chrono>
#include <string_view>

#include "init/base/result.h"

namespace steppe {

// A zone of the IANA database, or with "Local" the machine's own. It lives as long as the process. kNotFound otherwise.
Result<const std::chrono::time_zone*> locate_time_zone(std::string_view name);

}  // namespace steppe
