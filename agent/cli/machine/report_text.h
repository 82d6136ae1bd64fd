#pragma once

#include <string>
#include <string_view>

namespace steppe::cli {

// A line of the kernel's log without what may be secret or identify its owner: the values of steppe.* arguments, what
// follows a URL's scheme, serial numbers, and the code of maintenance mode.
std::string without_secrets(std::string_view line);

}  // namespace steppe::cli
