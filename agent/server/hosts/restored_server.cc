#include "agent/server/hosts/restored_server.h"

#include <algorithm>
#include <format>

#include "agent/cluster/enrollment/succession.h"
#include "agent/raft/log.h"
#include "agent/raft/snapshot.h"
#include "agent/schema/cluster.pb.h"
#include "agent/server/access/recovery_tokens.h"
#include "agent/server/enrollment/stored_authority.h"
#include "agent/server/keyring/key_keeper.h"
#include "agent/server/keyring/members.h"
#include "agent/server/membership/state_image.h"
#include "agent/state/table.h"
#include "agent/state/tables/tables.h"
#include "agent/state/writer.h"
#include "agent/volumes/homes.h"
#include "init/machine/join_token.h"

namespace steppe::server {
namespace {

bool is_erased_in_drill(const state::ItemKind& table) {
  return table.restore == state::OnRestore::kNotInDrill || table.restore == state::OnRestore::kKeptInOwnCluster;
}

schema::ClusterMember member_of_restored(const std::string& name, const schema::Enrollment& own) {
  schema::ClusterMember member;
  member.set_id(member_id(own.member_secret()));
  member.set_name(name);
  member.set_role(own.grant().role());
  member.set_issued(own.grant().issued());
  member.set_expires(own.grant().expires());
  member.set_generation(own.grant().authority().generation());
  member.set_follows_grants(true);
  *member.mutable_names() = own.grant().names();
  return member;
}

}  // namespace

RestoredServer::RestoredServer(Rng& rng, std::unique_ptr<state::Writer> saved, std::string region)
    : rng_(rng), region_(std::move(region)) {
  store_.install(std::move(saved));
}

Result<> RestoredServer::unlock(const std::vector<Secret>& keys) {
  for (const Secret& key : keys) STEPPE_TRY_VOID(keyring_.learn(key));

  const std::string needed = keyring_.recovery_key();
  if (needed.empty() || keyring_.has(needed)) return {};
  return {Code::kDenied,
          "this recovery key does not open the snapshot: give the key that `steppe operator root keyring "
          "recovery-key` printed on a server of the snapshot's cluster"};
}

schema::Enrollment RestoredServer::old_cluster() {
  schema::Enrollment old;
  schema::EnrollGrant& grant = *old.mutable_grant();
  grant.set_region(region_);
  if (const auto authority = cluster_authority(snapshot())) *grant.mutable_authority() = *authority;
  for (const ServerInfo& server : stored_servers(snapshot())) grant.mutable_servers()->add_http(server.http_address);
  return old;
}

Result<enrollment::Authority> RestoredServer::authority_for(Purpose purpose, WallTime now) {
  const state::Snapshot state = snapshot();
  std::optional<schema::ClusterAuthority> shown = cluster_authority(state);
  const auto row = state.item(tables::kClusterAuthority, "root");
  if (!shown || !row) return enrollment::new_authority(enrollment::kDefaultTtl);

  // A drill opens it too, to show that a real restore could.
  STEPPE_TRY(const Keyring::Opened opened, keyring_.open_item(tables::kClusterAuthority, *row));
  if (purpose == Purpose::kDrill) return enrollment::new_authority(enrollment::kDefaultTtl);

  shown->set_generation(enrollment::generation_after_restore(shown->generation(), now));
  return enrollment::Authority{*std::move(shown), opened.secret};
}

void RestoredServer::erase_all(std::string_view kind, ItemBatch& batch) {
  snapshot().each_item(kind, "", state::Order::kForward, [&](const state::ItemView& item) {
    batch.erase(kind, item.id());
    return true;
  });
}

Result<> RestoredServer::free_name(const std::string& name, WallTime now, ItemBatch& batch) {
  for (StoredMember& member : present_members(snapshot())) {
    if (member.row.name() != name) continue;
    if (member.row.role() != machine::kServerRole && !may_replace_client_) {
      return {Code::kExists, std::format("the snapshot has a client named {}: give this server another name. On a "
                                         "host, -replace-member takes the name and locks that client out",
                                         name)};
    }

    member.row.set_removed(true);
    member.row.set_replaced(true);
    member.row.set_removed_at(now.unix_ns);
    batch.put(tables::kMembers, member.row.id(), member.row);
  }
  return {};
}

// The agent adds its addresses to its row once it leads.
void RestoredServer::found_cluster(const std::string& name, Purpose purpose, ItemBatch& batch) {
  const ServerInfo own{.id = Uuid::random(rng_).text(), .raft_id = 1, .name = name, .region = region_};
  identity_ = {.id = own.id, .cluster_id = Uuid::random(rng_).text(), .raft_id = 1, .servers = {own}, .began = true};

  schema::ServerRecord record;
  fill_record(own, record);
  erase_all(tables::kServers, batch);
  batch.put(tables::kServers, own.id, record);

  const state::Snapshot state = snapshot();
  schema::ClusterRecord cluster = tables::kClusterRecord.find_or_new(state, "cluster").row;
  if (!cluster.id().empty()) cluster.add_replaces(cluster.id());
  if (purpose == Purpose::kDrill) cluster.clear_replaces();
  cluster.set_id(identity_.cluster_id);
  batch.put(tables::kClusterRecord, "cluster", cluster);

  // The new log begins at the state's index, so it has no offset.
  schema::LogOriginRecord origin;
  origin.set_restored_index(state.index() + 1);
  batch.put(tables::kLogOrigin, "log", origin);
}

Result<> RestoredServer::apply(uint32_t log_type, const google::protobuf::Message& command) {
  const uint64_t index = snapshot().index() + 1;
  STEPPE_TRY(const state::Outcome done, store_.apply(index, log_type, as_bytes(command.SerializeAsString())));
  if (done.refused) return *done.refused;
  return {};
}

Result<schema::Enrollment> RestoredServer::take_over(const enrollment::Applicant& who, Purpose purpose, WallTime now) {
  if (snapshot().cluster_version() > state::newest_cluster_version())
    return {Code::kUnsupported, "a newer version of Steppe saved this snapshot: restore it with that version"};
  if (snapshot().cluster_version() < state::newest_cluster_version()) {
    schema::LogClusterVersion version;
    version.set_version(state::newest_cluster_version());
    STEPPE_TRY_VOID(apply(schema::LOG_CLUSTER_VERSION, version));
  }

  STEPPE_TRY(const enrollment::Authority authority, authority_for(purpose, now));
  STEPPE_TRY(schema::Enrollment own, enrollment::first_server(who, {.region = region_}, authority, rng_, now));

  ItemBatch batch;
  for (const state::ItemKind& table : tables::all()) {
    if (table.restore == state::OnRestore::kDropped || (purpose == Purpose::kDrill && is_erased_in_drill(table)))
      erase_all(table.name, batch);
  }
  if (purpose != Purpose::kDrill) STEPPE_TRY_VOID(free_name(who.name, now, batch));

  const schema::ClusterMember member = member_of_restored(who.name, own);
  batch.put(tables::kMembers, member.id(), member);
  found_cluster(who.name, purpose, batch);
  STEPPE_TRY_VOID(apply(schema::LOG_ITEMS, batch.command()));
  return own;
}

Result<> RestoredServer::hold_jobs_with_data() {
  ItemBatch batch;
  for (schema::Home& home : tables::kHomes.list(snapshot())) {
    home.mutable_copies(0)->set_status(volumes::kUnconfirmed);
    for (schema::ItemWrite& write : volumes::home_writes(snapshot(), home)) batch.add(std::move(write));
  }
  return batch.empty() ? Result<>() : apply(schema::LOG_ITEMS, batch.command());
}

Result<> RestoredServer::add_admin_token(std::string name, const Secret& secret, WallTime now) {
  ItemBatch batch;
  STEPPE_TRY_VOID(put_admin_token(keyring_, snapshot(), admin_token_of(std::move(name), secret, now), batch));
  return apply(schema::LOG_ITEMS, batch.command());
}

io::Task<Result<>> RestoredServer::write(io::Loop& loop, io::Directory& directory, io::Directory& raft_directory) {
  raft::SnapshotPoint point{.index = snapshot().index(), .term = 1, .conf = {}};
  point.conf.voters = {identity_.raft_id};

  // A snapshot without a log beside it counts as damage.
  STEPPE_CO_TRY(const auto opened, co_await raft::DiskLog::open(raft_directory, {}, {}, {}));
  raft::LogBatch first;
  first.hard = raft::HardState{.term = point.term};
  STEPPE_CO_TRY_VOID(co_await opened.log->write(first));
  STEPPE_CO_TRY_VOID(co_await opened.log->close());

  StateImage image(snapshot(), loop);
  STEPPE_CO_TRY(const auto file, co_await raft::SnapshotWriter::create(raft_directory, "restored.part", point));
  while (true) {
    STEPPE_CO_TRY(std::string piece, co_await image.next());
    if (piece.empty()) break;
    STEPPE_CO_TRY_VOID(co_await file->write(std::move(piece)));
  }
  STEPPE_CO_TRY_VOID(co_await file->finish());

  STEPPE_CO_TRY_VOID(co_await write_recovery_keys(directory, keyring_.recovery_keys()));
  co_return co_await write_identity(directory, identity_);
}

}  // namespace steppe::server
