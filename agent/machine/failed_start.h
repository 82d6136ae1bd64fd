#pragma once

#include <string>

namespace steppe::machine_api {

inline constexpr size_t kLongestFailedStart = 12 << 10;

// What the state partition below `root` ("" but in tests) has of the starts before this one, for people: how the last
// ones ended, the kernel's last messages if it crashed, and the end of what PID 1 and the services said in the start
// before. At most kLongestFailedStart bytes. Blocks.
std::string read_failed_start(const std::string& root);

}  // namespace steppe::machine_api
