#include "agent/server/core/servers.h"

#include <algorithm>
#include <format>

#include "agent/schema/cluster.pb.h"
#include "agent/server/core/record_file.h"
#include "agent/state/tables/tables.h"

namespace steppe::server {
namespace {

constexpr const char* kIdentityFile = "identity";

}  // namespace

ServerInfo server_info(const schema::ServerRecord& record) {
  return {.id = record.id(),
          .raft_id = record.raft_id(),
          .name = record.name(),
          .region = record.region(),
          .datacenter = record.datacenter(),
          .rpc_address = record.rpc_address(),
          .serf_port = static_cast<uint16_t>(record.serf_port()),
          .version = record.version(),
          .newest_cluster_version = record.newest_cluster_version(),
          .as_needed = record.as_needed(),
          .zone = record.zone(),
          .http_address = record.http_address(),
          .member_id = record.member_id(),
          .log_damaged_at = record.log_damaged_at()};
}

void fill_record(const ServerInfo& server, schema::ServerRecord& record) {
  record.set_id(server.id);
  record.set_raft_id(server.raft_id);
  record.set_name(server.name);
  record.set_region(server.region);
  record.set_datacenter(server.datacenter);
  record.set_rpc_address(server.rpc_address);
  record.set_serf_port(server.serf_port);
  record.set_version(server.version);
  record.set_newest_cluster_version(server.newest_cluster_version);
  record.set_as_needed(server.as_needed);
  record.set_zone(server.zone);
  record.set_http_address(server.http_address);
  record.set_member_id(server.member_id);
  record.set_log_damaged_at(server.log_damaged_at);
}

std::vector<ServerInfo> stored_servers(const state::Snapshot& snapshot) {
  std::vector<ServerInfo> out;
  tables::kServers.each(snapshot, "", [&](const state::ItemView& item, const schema::ServerRecord& record) {
    ServerInfo server = server_info(record);
    if (server.raft_id == 0) server.raft_id = kFirstAssignedRaftId + item.create_index();
    out.push_back(std::move(server));
  });
  return out;
}

bool awaits_finalize(const state::Snapshot& snapshot) {
  const uint32_t newest = state::newest_cluster_version();
  const auto is_upgraded = [&](const ServerInfo& server) { return server.newest_cluster_version == newest; };
  return snapshot.cluster_version() < newest && std::ranges::all_of(stored_servers(snapshot), is_upgraded);
}

const ServerInfo* find_server(const std::vector<ServerInfo>& servers, std::string_view id) {
  const auto found = std::ranges::find(servers, id, &ServerInfo::id);
  return found == servers.end() ? nullptr : &*found;
}

const ServerInfo* find_raft_member(const std::vector<ServerInfo>& servers, raft::PeerId id) {
  const auto found = std::ranges::find(servers, id, &ServerInfo::raft_id);
  return found == servers.end() ? nullptr : &*found;
}

io::Task<Result<std::optional<ServerIdentity>>> read_identity(io::Directory& directory) {
  schema::ServerIdentityFile file;
  const Result<bool> there = co_await read_record(directory, kIdentityFile, file);
  if (there.ok() && !*there) co_return std::nullopt;
  if (!there.ok() && there.error().code() != Code::kCorrupt) co_return there.error();
  if (!there.ok() || file.id().empty()) {
    co_return Error(Code::kCorrupt, "the server's file \"identity\" is damaged");
  }
  ServerIdentity out{.id = file.id(),
                     .cluster_id = file.cluster_id(),
                     .raft_id = file.raft_id(),
                     .founder = file.founder(),
                     .began = file.began(),
                     .older = file.older(),
                     .drops_log = file.drops_log(),
                     .recovering = file.recovering()};
  for (const schema::ServerRecord& server : file.servers()) out.servers.push_back(server_info(server));
  co_return out;
}

io::Task<Result<>> write_identity(io::Directory& directory, ServerIdentity identity) {
  schema::ServerIdentityFile file;
  file.set_id(identity.id);
  file.set_cluster_id(identity.cluster_id);
  file.set_raft_id(identity.raft_id);
  file.set_founder(identity.founder);
  file.set_began(identity.began);
  file.set_older(identity.older);
  file.set_drops_log(identity.drops_log);
  file.set_recovering(identity.recovering);
  for (const ServerInfo& server : identity.servers) fill_record(server, *file.add_servers());
  co_return (co_await write_record(directory, kIdentityFile, file)).wrap("write who this server is");
}

}  // namespace steppe::server
