#pragma once

#include "agent/cli/core/command.h"

namespace steppe::cli {

// `cluster settings`. The servers have the table of settings, so it also sets those of a later release.
io::Task<int> cluster_settings_command(Context& context, const Flags& flags);

// Advises `operator cluster finalize`, if that would raise the cluster version and the token may know.
io::Task<void> tell_of_finalize(Context& context);

}  // namespace steppe::cli
