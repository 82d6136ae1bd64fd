#pragma once

#include <functional>
#include <stop_token>
#include <string>
#include <vector>

#include "agent/cluster/enrollment/server_api.h"
#include "init/base/log.h"
#include "init/io/wait.h"

// Finds a member's servers after their addresses have changed. mDNS only names candidates: a server counts once it has
// shown a server's certificate of the member's authority.
namespace steppe::enrollment {

struct FoundServer {
  std::string http, rpc;  // HOST:PORT
  schema::ClusterAuthority authority;
};

// Returns the RPC address of the server whose API is at `api`. The hosts in `advertised` may be outdated.
std::string rpc_address_beside(const io::Address& api, const schema::ClusterServers& advertised);

// Asks the local networks once. It leaves out the servers of a cluster that the member's own has replaced.
io::Task<std::vector<FoundServer>> find_servers(io::Loop& loop, ServerApi& api, schema::EnrollGrant grant,
                                                std::stop_token stop = {});

// Checks an address that a person has named, as a search checks its candidates.
io::Task<Result<FoundServer>> check_named_server(io::Loop& loop, ServerApi& api, schema::Enrollment own,
                                                 std::string address);

// Returns an address at which the grant's cluster answers with a leader, or "".
io::Task<std::string> find_living_cluster(io::Loop& loop, ServerApi& api, schema::EnrollGrant grant);

struct ServerSearch {
  io::Loop& loop;
  io::Network& network;
  Rng& rng;
  log::Logger logger;
  const schema::Enrollment& enrollment;  // may change at any wait
  io::Event& connections_changed;
  std::function<bool()> is_lost;
  std::function<void(const schema::ClusterServers&)> found;  // is called after each search, also with none
  Duration edge_pings{};  // The pauses between searches grow to this.
};

// Searches while the agent is lost. A server also looks for a restored cluster that has replaced its own, at its start
// and every few minutes, because it may have a leader of the old one.
io::Task<void> keep_searching(ServerSearch search, std::stop_token stop);

}  // namespace steppe::enrollment
