#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "agent/raft/types.h"
#include "agent/state/snapshot.h"
#include "init/base/result.h"
#include "init/io/disk.h"

namespace steppe::schema {
class ServerRecord;
}

namespace steppe::server {

// A server of the cluster. Its Raft id is given out by the log and never again: a founder's stands in its record, any
// other's follows from the index at which its record was made.
struct ServerInfo {
  std::string id;
  raft::PeerId raft_id = 0;
  std::string name;
  std::string region;
  std::string datacenter;
  std::string rpc_address;
  uint16_t serf_port = 0;
  std::string version;
  uint32_t newest_cluster_version = 0;
  bool as_needed = false;  // a server only while the cluster has too few
  std::string zone;  // servers of one may fail together; empty: not known
  std::string http_address;  // empty: not known
  std::string member_id;  // empty: it has no issued certificate, or an older program
  int64_t log_damaged_at = 0;  // Unix nanoseconds of the start that dropped the damaged end of its log; 0: none did
  friend bool operator==(const ServerInfo&, const ServerInfo&) = default;
};

// A server of another region, as gossip has it.
struct FarServer {
  ServerInfo server;
  bool alive = false;
  friend bool operator==(const FarServer&, const FarServer&) = default;
};

inline std::string member_name(const ServerInfo& server) { return server.name + "." + server.region; }

// Founders have 1 and up, at most as many as bootstrap_expect takes.
inline constexpr raft::PeerId kFirstAssignedRaftId = 16;

ServerInfo server_info(const schema::ServerRecord& record);
void fill_record(const ServerInfo& server, schema::ServerRecord& record);

// Those that the state names, by id.
std::vector<ServerInfo> stored_servers(const state::Snapshot& snapshot);
// Whether all servers know this program's cluster version, and the cluster has a lower one.
bool awaits_finalize(const state::Snapshot& snapshot);
const ServerInfo* find_server(const std::vector<ServerInfo>& servers, std::string_view id);
const ServerInfo* find_raft_member(const std::vector<ServerInfo>& servers, raft::PeerId id);

// Who this server is, kept beside its log. Another disk is another server, since it has forgotten its votes.
struct ServerIdentity {
  std::string id;
  std::string cluster_id;  // empty: in no cluster yet
  raft::PeerId raft_id = 0;
  std::vector<ServerInfo> servers;  // as last known, this one among them
  bool founder = false;             // `servers` founded the cluster together: an empty log begins with them
  bool began = false;    // there has been a log: were it gone, this server would have forgotten its votes
  bool older = false;    // begun by a program that knew no other servers: it may get its log back until one joins
  bool drops_log = false;  // it left a cluster: the log of that goes at the next start, if it is still there
  bool recovering = false;  // a recovery was begun and not done to its end (recovery.h)
  bool enrolled() const { return !cluster_id.empty(); }
  friend bool operator==(const ServerIdentity&, const ServerIdentity&) = default;
};

// nullopt: there is none yet. kCorrupt and kUnsupported say what to do.
io::Task<Result<std::optional<ServerIdentity>>> read_identity(io::Directory& directory);
io::Task<Result<>> write_identity(io::Directory& directory, ServerIdentity identity);

}  // namespace steppe::server
