#pragma once

#include <vector>

#include "agent/cli/core/command.h"

namespace steppe::cli {

void add_content_commands(std::vector<Command>& all);

io::Task<int> restore_content(Context& context, const Flags& flags);
io::Task<int> push_image(Context& context, const Flags& flags);
// Pushes an archive, an OCI layout or an image of the local Docker or podman, and returns its digest. `name` may be empty.
io::Task<Result<std::string>> push_local_image(Context& context, std::string source, std::string name);

// Returns the path of a program in $PATH, or an empty text.
std::string find_in_path(const Environment& environment, std::string_view program);

}  // namespace steppe::cli
