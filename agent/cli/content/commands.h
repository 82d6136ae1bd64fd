#pragma once

#include <vector>

#include "agent/cli/core/command.h"

namespace steppe::cli {

void add_content_commands(std::vector<Command>& all);

io::Task<int> push_image(Context& context, const Flags& flags);

}  // namespace steppe::cli
