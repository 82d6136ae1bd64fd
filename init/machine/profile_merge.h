#pragma once

#include <string>
#include <vector>

#include "init/machine/settings_tree.h"
#include "init/machine/sources.h"

// Puts the settings of profiles below a machine's own configuration. Pure.
namespace steppe::machine {

// The machine service keeps own_settings() under this name in the run directory, for the agent.
inline constexpr std::string_view kOwnSettingsName = "own.hcl";

// Identity, enrollment and disks belong to one machine.
bool profile_may_set(Section section);

// Returns the sections that merge() has chosen, as one document with the origin of each value.
// It is empty if an agent block cannot be read.
std::string own_settings(const std::vector<Fragment>& fragments, const Merged& merged);

// Both documents have their origins as comments.
Result<SettingsTree> settings_with_profile(const std::string& own, const std::string& profile);

// Replaces those sections of `config` that the profile has by the merged ones. An error leaves it unchanged.
Result<> add_profile(const std::string& own, const std::string& profile, MachineConfig& config);

}  // namespace steppe::machine
