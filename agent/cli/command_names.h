#pragma once

#include <string_view>

// What a command's name says about it.
namespace steppe::cli {

// Whether Nomad has no command of this name.
bool is_own_command(std::string_view name);

// Whether `typed` is `name`, or differs from it only by `remove`, `delete` or `rm`.
bool names_command(std::string_view typed, std::string_view name);

// Whether the command stops or deletes something in a cluster.
bool is_destructive(std::string_view name);

}  // namespace steppe::cli
