#pragma once

#include <string>
#include <vector>

namespace steppe::copy {

inline constexpr const char* kCopyCommand = "_copy";

// `_copy in|out PATH NAME ENTRY`: enters a task (drivers/api/task_entry.h), and unpacks standard input at PATH, or packs
// PATH to standard output. NAME is what the source is called.
[[noreturn]] void run_copy_command(const std::vector<std::string>& words);

}  // namespace steppe::copy
