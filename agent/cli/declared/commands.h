#pragma once

#include <vector>

#include "agent/cli/core/command.h"

namespace steppe::cli {

// `cluster export`, `cluster plan` and `cluster apply`.
std::vector<Command> declared_commands();

}  // namespace steppe::cli
