#pragma once

#include <string>

#include "agent/cluster/discover/provider.h"
#include "agent/config/agent_config.h"

namespace steppe::config {

// For whoever prints a configuration: a provider's text may hold the keys to a cloud.
inline AgentConfig without_join_credentials(AgentConfig config) {
  for (TextList* list : {&config.server.join.start_join, &config.server.join.retry_join, &config.client.servers,
                         &config.client.join.start_join, &config.client.join.retry_join}) {
    for (std::string& text : *list) text = discover::without_credentials(text);
  }
  return config;
}

}  // namespace steppe::config
