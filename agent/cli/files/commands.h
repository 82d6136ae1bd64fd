#pragma once

#include <vector>

#include "agent/cli/core/command.h"

namespace steppe::cli {

// Adds the commands of this folder, with their words and flags.
void add_files_commands(std::vector<Command>& all);

io::Task<int> config_validate(Context& context, const Flags& flags);
io::Task<int> tls_ca_create(Context& context, const Flags& flags);
io::Task<int> tls_cert_create(Context& context, const Flags& flags);
io::Task<int> format_files(Context& context, const Flags& flags);

}  // namespace steppe::cli
