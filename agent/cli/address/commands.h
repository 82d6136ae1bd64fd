#pragma once

#include <string>
#include <vector>

#include "agent/cli/core/command.h"

namespace steppe::cli {

void add_address_commands(std::vector<Command>& all);

// Declares a floating address for a namespace that exists, and returns its canonical form. May be repeated.
io::Task<Result<std::string>> declare_address(Context& context, std::string address, std::string space);

}  // namespace steppe::cli
