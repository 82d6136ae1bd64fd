#pragma once

#include <string>
#include <vector>

#include "agent/cli/core/flags.h"
#include "agent/schema/rollout.pb.h"

// What a rollout is to be, as people write it: each setting is a flag (-max-unavailable) and an attribute of a file
// (max_unavailable).
namespace steppe::cli {

std::vector<Flags::Spec> rollout_flags();

// The attributes of an HCL file, at its top or in one block `rollout`. Errors name file and line. Pure.
Result<schema::RolloutSpec> parse_rollout_file(const std::string& path, const std::string& text);

// Flags take the place of what `spec` has.
Result<> take_rollout_flags(const Flags& flags, schema::RolloutSpec& spec);

}  // namespace steppe::cli
