#pragma once

#include <span>
#include <string>

#include "drivers/api/driver.h"

namespace steppe::isolate {

// How the paths of a command are meant: in the task's root, where its directories are /local, /alloc and so on, or on
// the host.
enum class PathsOf : uint8_t { kTask, kHost };

// Scripts come without execute bits from templates and from most servers. The first of `candidates` that is a file in
// the task's own directories gets mode r-xr-xr-x where it lacks a part of it. Nothing else is changed: no file outside,
// and none with a second name, which may be one outside. Blocks.
Result<> make_executable(const drivers::TaskConfig& config, std::span<const std::string> candidates, PathsOf paths);

// Applies check_line_ends() to the first of `candidates` that exists, and to the scripts among `arguments`. Returns
// missing_interpreter() of that candidate. Blocks.
Result<std::string> check_scripts(const drivers::TaskConfig& config, std::span<const std::string> candidates,
                                  const std::vector<std::string>& arguments, PathsOf paths,
                                  std::vector<std::string>& warnings);

}  // namespace steppe::isolate
