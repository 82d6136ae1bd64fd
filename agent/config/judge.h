#pragma once

#include <string_view>

#include "agent/config/agent_config.h"
#include "init/base/result.h"

namespace steppe::config {

// What can be said of one setting alone, as text, whatever the others are: whoever reads a file says it with the place.
Result<> judge_text(std::string_view path, std::string_view value);

// The same of the keys of a plugin that is built in: all that `config` holds, which may be one key.
Result<> judge_plugin(std::string_view plugin, const drivers::ConfigMap& config);

// For `config validate`: refuses unknown keys of the docker and podman plugins, and adds those without effect to `ignored`.
// An agent only warns of both, because earlier releases took any key.
Result<> judge_container_keys(const AgentConfig& config, std::vector<std::string>& ignored);

}  // namespace steppe::config
