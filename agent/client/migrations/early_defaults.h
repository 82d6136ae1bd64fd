#pragma once

#include "agent/client/migrations/migrations.h"

namespace steppe::client::migrations {

// A file of the state directory in the language of the agent's configuration. The agent adds its `env.allowlist` to the
// configured one, and takes its `logs.write_interval` unless one is configured.
inline constexpr std::string_view kMigratedSettingsFile = "migrated.hcl";

// Release 0.3.0 listed in "early-defaults" what a node kept from before 0.2.0: a line "env NAME" for each variable that
// its tasks got, and "log-timing" if it wrote their output at once. This writes those as kMigratedSettingsFile.
Result<> convert_early_defaults(const Node& node);

}  // namespace steppe::client::migrations
