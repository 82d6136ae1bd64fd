#pragma once

#include <string>
#include <string_view>

#include "init/base/result.h"

namespace steppe::cli {

inline constexpr size_t kProgramHeadBytes = 64;

// Returns the node attribute cpu.arch that a program needs, by the first bytes of its file. It is empty for a script, and
// for a 32-bit program, which nodes of two kinds run. kInvalid for a program of macOS or Windows. Pure.
Result<std::string> architecture_of(std::string_view head);

}  // namespace steppe::cli
