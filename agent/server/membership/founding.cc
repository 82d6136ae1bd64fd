#include "agent/server/membership/founding.h"

#include <algorithm>
#include <format>
#include <optional>

#include "agent/schema/cluster.pb.h"

namespace steppe::server {

FoundingStep next_step(const ServerInfo& own, int64_t expects, const std::vector<SeenServer>& seen) {
  using Kind = FoundingStep::Kind;
  // The largest cluster: a server that was wiped may have founded one by itself.
  std::optional<size_t> largest;
  for (size_t i = 0; i < seen.size(); ++i) {
    if (seen[i].cluster_id.empty()) continue;
    if (!largest || seen[i].known.size() > seen[*largest].known.size()) largest = i;
  }
  if (largest) {
    const ServerInfo* place = find_server(seen[*largest].known, own.id);
    // One that joined and missed the answer asks again: it must not begin a log as the founders did.
    const bool founder = place != nullptr && place->raft_id != 0 && place->raft_id < kFirstAssignedRaftId;
    return {.kind = founder ? Kind::kTakePlace : Kind::kJoin, .at = *largest};
  }
  if (expects == 0)
    return {.why = "no server that was asked is in a cluster, and this one may not found any (bootstrap_expect)"};
  std::vector<ServerInfo> founders{own};
  std::vector<ServerInfo> followers;
  std::string differs;
  for (const SeenServer& other : seen) {
    if (find_server(founders, other.info.id) != nullptr) continue;
    if (other.expects == expects) founders.push_back(other.info);
    else if (other.founds_with_any) followers.push_back(other.info);
    else if (other.expects == 0) differs += std::format(" {} waits for a cluster that exists.", other.info.name);
    else
      differs += std::format(" {} has bootstrap_expect = {}, this one {}: they must be equal.", other.info.name,
                             other.expects, expects);
  }
  std::ranges::sort(founders, {}, &ServerInfo::id);
  std::ranges::sort(followers, {}, &ServerInfo::id);
  founders.insert(founders.end(), followers.begin(), followers.end());
  const auto wanted = static_cast<size_t>(expects);
  if (founders.size() < wanted) {
    return {.why = std::format("{} of {} servers are here (bootstrap_expect).{}", founders.size(), expects, differs)};
  }
  founders.resize(wanted);
  if (founders.front().id != own.id) return {.why = std::format("{} founds the cluster", founders.front().name)};
  for (size_t i = 0; i < founders.size(); ++i) founders[i].raft_id = i + 1;
  return {.kind = Kind::kFound, .founders = std::move(founders)};
}

Result<ServerIdentity> identity_by(const schema::ServerJoinReply& reply, const std::string& own_id) {
  if (reply.servers_size() > kMostServers)
    return Error(Code::kInvalid, std::format("a cluster has at most {} servers", kMostServers));
  ServerIdentity out{.id = own_id, .cluster_id = reply.cluster_id(), .raft_id = reply.raft_id()};
  for (const schema::ServerRecord& server : reply.servers()) out.servers.push_back(server_info(server));
  const ServerInfo* own = find_server(out.servers, own_id);
  if (!out.enrolled() || out.raft_id == 0 || own == nullptr || own->raft_id != out.raft_id)
    return Error(Code::kInvalid, "the cluster's answer gives this server no place");
  return out;
}

}  // namespace steppe::server
