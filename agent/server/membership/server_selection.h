#pragma once

#include <cstddef>
#include <string_view>
#include <vector>

#include "agent/server/core/servers.h"

// Which of the machines that are servers as needed are one: `target` servers in all, in as many zones as there are. A better
// spread is reached by adding first and removing afterwards, so the cluster never stands fewer failures than before. Servers
// that their owner made one count, and stay. Pure.
namespace steppe::server {

bool needs_as_server(const std::vector<ServerInfo>& servers, size_t target, const ServerInfo& machine);
// Null: none has to go. Never the leader.
const ServerInfo* one_too_many(const std::vector<ServerInfo>& servers, size_t target, std::string_view leader_id);

}  // namespace steppe::server
