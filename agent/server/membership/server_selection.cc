#include "agent/server/membership/server_selection.h"

#include <algorithm>

namespace steppe::server {
namespace {

// Of servers without a zone nothing says that they fail together.
ptrdiff_t in_zone(const std::vector<ServerInfo>& servers, const std::string& zone) {
  return zone.empty() ? 1 : std::ranges::count(servers, zone, &ServerInfo::zone);
}

}  // namespace

const ServerInfo* one_too_many(const std::vector<ServerInfo>& servers, size_t target, std::string_view leader_id) {
  if (servers.size() <= target) return nullptr;
  const auto rank = [&](const ServerInfo& server) { return std::pair(in_zone(servers, server.zone), server.raft_id); };
  const ServerInfo* out = nullptr;
  for (const ServerInfo& server : servers) {
    if (server.as_needed && server.id != leader_id && (out == nullptr || rank(server) > rank(*out))) out = &server;
  }
  return out;
}

bool needs_as_server(const std::vector<ServerInfo>& servers, size_t target, const ServerInfo& machine) {
  if (servers.size() != target || machine.zone.empty()) return servers.size() < target;
  // Two that could make room, as one of them may lead.
  return std::ranges::count_if(servers, [&](const ServerInfo& server) {
           return server.as_needed && in_zone(servers, server.zone) > in_zone(servers, machine.zone) + 1;
         }) >= 2;
}

}  // namespace steppe::server
