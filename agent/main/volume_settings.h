#pragma once

#include "agent/config/agent_config.h"
#include "agent/main/settings.h"

namespace steppe::agent {

// What the configuration says of volumes, and of the drivers java and qemu. After the other drivers' settings.
Result<> read_volume_settings(const config::AgentConfig& config, Settings& settings);
// With the directories that default to places below data_dir and state_dir.
client::VolumeSettings volume_settings_of(const Settings& settings, const std::string& state_dir);
// Detaches all that is mounted below the directory, so that removing it reaches into no volume. False: something stays.
bool unmount_below(const std::string& directory);

// The `host_volume` blocks. On a node with host_path_root their paths follow its rule, and are created. Blocks.
std::map<std::string, client::HostVolume> place_host_volumes(const Settings& settings);

}  // namespace steppe::agent
