#pragma once

#include <string>

#include "agent/client/standby/generation_rules.h"
#include "init/sys/kernel/beneath.h"

// The generations in an instance's directory. Each is a tree `generations/NAME` and a record `generations/NAME.json`. It
// counts only while both name the same moment, so the record is written first and removed first. All calls block.
namespace steppe::client::copy_files {

inline constexpr const char* kGenerations = "generations";

// Relative to the instance's directory.
std::string generation_path(const std::string& moment_id);

Result<Generations> read_generations(const kernel::Beneath& instance);
Result<> record_generation(const kernel::Beneath& instance, const schema::Generation& generation);
// Brings their records up to date, and removes all others. One of those is renamed to `reuse_as`, if that name is free.
Result<> keep_only(const kernel::Beneath& instance, const Generations& kept, const char* reuse_as = nullptr);

}  // namespace steppe::client::copy_files
