#include "agent/server/membership/recovery.h"

#include <algorithm>
#include <format>

#include "agent/raft/snapshot.h"
#include "agent/schema/cluster.pb.h"
#include "agent/schema/log.pb.h"
#include "agent/server/core/commands.h"
#include "agent/server/core/item_batch.h"
#include "agent/server/membership/state_image.h"
#include "agent/state/tables/tables.h"
#include "agent/state/writer.h"

namespace steppe::server {

StoppedServer::StoppedServer(io::Loop& loop, Rng& rng, io::Directory& directory, io::Directory& raft_directory)
    : loop_(loop),
      rng_(rng),
      directory_(directory),
      raft_directory_(raft_directory),
      metrics_(loop),
      server_(loop, rng, log::Logger(), metrics_, Settings()) {}

StoppedServer::~StoppedServer() = default;

io::Task<void> StoppedServer::close() { co_await server_.stop(); }

io::Task<Result<std::unique_ptr<StoppedServer>>> StoppedServer::open(io::Loop& loop, Rng& rng, io::Directory& directory,
                                                                     io::Directory& raft_directory) {
  std::unique_ptr<StoppedServer> server(new StoppedServer(loop, rng, directory, raft_directory));
  Result<> read = co_await server->read_log();
  if (read.ok()) co_return server;
  co_await server->close();
  co_return std::move(read).error();
}

io::Task<Result<>> StoppedServer::read_log() {
  STEPPE_CO_TRY(const std::optional<ServerIdentity> identity, co_await read_identity(directory_));
  if (!identity || !identity->enrolled()) co_return Error(Code::kNotFound, "no server of a cluster has its data here");
  identity_ = *identity;
  STEPPE_CO_TRY(const raft::SnapshotPoint point, co_await raft::find_newest_snapshot(raft_directory_));
  raft::ConfState founders;
  if (identity_.founder) {
    for (const ServerInfo& server : identity_.servers) founders.voters.push_back(server.raft_id);
    std::ranges::sort(founders.voters);
  }
  auto opened = co_await raft::DiskLog::open(raft_directory_, {}, point, std::move(founders));
  if (!opened.ok()) co_return std::move(opened).error().wrap("open the raft log");
  if (point.index != 0) STEPPE_CO_TRY_VOID(co_await restore(point));
  co_return replay(opened->saved);
}

io::Task<Result<>> StoppedServer::restore(raft::SnapshotPoint point) {
  const std::string name = raft::SnapshotName{point.index, point.term}.text();
  STEPPE_CO_TRY(const auto image, co_await raft::SnapshotReader::open(raft_directory_, name));
  state::PersistReader reader;
  while (true) {
    STEPPE_CO_TRY(const std::string piece, co_await image->next());
    if (piece.empty()) break;
    STEPPE_CO_TRY_VOID(reader.feed(as_bytes(piece)));
  }
  STEPPE_CO_TRY(std::unique_ptr<state::Writer> restored, reader.finish());
  server_.store().install(std::move(restored));
  co_return Result<>();
}

Result<> StoppedServer::replay(const raft::Saved& saved) {
  last_ = {saved.snapshot.index, saved.snapshot.term, {}};
  for (const raft::Entry& entry : saved.entries) {
    const bool command = entry.type == raft::EntryType::kNormal && !entry.data.empty();
    if (command) STEPPE_TRY_VOID(server_.apply(entry.index, as_bytes(entry.data)));
    last_ = {entry.index, entry.term, {}};
  }
  term_ = std::max(saved.hard.term, last_.term);
  uncertain_ = last_.index - std::min(last_.index, saved.hard.commit);
  return {};
}

// As an entry behind the log's last: the rows then say what Raft's configuration says.
Result<> StoppedServer::drop_other_servers() {
  ItemBatch batch;
  for (const ServerInfo& server : stored_servers(snapshot())) {
    if (server.id != identity_.id) batch.erase(tables::kServers, server.id);
  }
  schema::ClusterRecord cluster = tables::kClusterRecord.find_or_new(snapshot(), "cluster").row;
  if (cluster.id() != identity_.cluster_id) cluster.add_replaces(cluster.id());
  cluster.set_id(identity_.cluster_id);
  batch.put(tables::kClusterRecord, "cluster", cluster);
  return server_.apply(last_.index + 1, as_bytes(encode_entry(schema::LOG_ITEMS, 0, batch.command())));
}

io::Task<Result<>> StoppedServer::write_state() {
  raft::SnapshotPoint point{.index = last_.index + 1, .term = term_ + 1, .conf = {}};
  point.conf.voters = {identity_.raft_id};
  StateImage image(snapshot(), loop_);
  STEPPE_CO_TRY(const auto file, co_await raft::SnapshotWriter::create(raft_directory_, "recovered.part", point));
  while (true) {
    STEPPE_CO_TRY(std::string piece, co_await image.next());
    if (piece.empty()) break;
    STEPPE_CO_TRY_VOID(co_await file->write(std::move(piece)));
  }
  co_return co_await file->finish();
}

io::Task<Result<>> StoppedServer::recover() {
  if (!snapshot().item(tables::kClusterRecord, "cluster"))
    co_return Error(Code::kInvalid, "this server never had others beside it: start its agent");
  if (!identity_.recovering) {
    identity_.cluster_id = Uuid::random(rng_).text();
    identity_.recovering = true;
    STEPPE_CO_TRY_VOID(co_await write_identity(directory_, identity_));
  }
  STEPPE_CO_TRY_VOID(drop_other_servers());
  STEPPE_CO_TRY_VOID(co_await write_state());
  identity_.recovering = false;
  identity_.founder = false;
  identity_.began = true;
  std::erase_if(identity_.servers, [this](const ServerInfo& server) { return server.id != identity_.id; });
  co_return co_await write_identity(directory_, identity_);
}

}  // namespace steppe::server
