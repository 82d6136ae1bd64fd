#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "init/base/result.h"
#include "init/sys/kernel/fd.h"

namespace steppe::isolate {

// Checks a file that a task runs or names in its arguments. kInvalid for a command whose first line names an interpreter
// that cannot exist, as it ends in CR. Another shell script with such line ends adds a warning. `file` may be O_PATH.
enum class ScriptUse : uint8_t { kCommand, kArgument };
Result<> check_line_ends(const kernel::Fd& file, std::string_view name, ScriptUse use,
                         std::vector<std::string>& warnings);

// Says what else is missing if the kernel refuses to run this file, which exists, with ENOENT. `file` may be O_PATH.
std::string missing_interpreter(const kernel::Fd& file);

// Returns the first few words of the arguments that may name a script.
std::vector<std::string> script_arguments(const std::vector<std::string>& arguments);

}  // namespace steppe::isolate
