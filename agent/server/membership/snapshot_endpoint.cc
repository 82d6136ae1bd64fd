#include "agent/server/membership/snapshot_endpoint.h"

#include <algorithm>
#include <format>

#include "agent/schema/cluster.pb.h"
#include "agent/schema/log.pb.h"
#include "agent/schema/rpc.pb.h"
#include "agent/server/access/kept_access.h"
#include "agent/server/access/recovery_tokens.h"
#include "agent/server/core/core.h"
#include "agent/server/core/item_batch.h"
#include "agent/server/core/led.h"
#include "agent/server/keyring/members.h"
#include "agent/server/membership/restored_clusters.h"
#include "agent/server/membership/snapshot_file.h"
#include "agent/state/packed.h"
#include "agent/state/tables/tables.h"
#include "agent/state/writer.h"
#include "init/base/version.h"

namespace steppe::server {

using endpoint::Method;
using endpoint::Outcome;

namespace {

io::Task<std::string> next_piece(io::Loop& loop, SnapshotFileWriter& file) {
  auto work = [&file] { return file.next(); };
  co_return co_await io::run_blocking(loop, std::move(work));
}

endpoint::Failure not_restored(const Error& why) {
  return {500, why.code(), std::format("snapshot not restored, nothing has changed: {}", why.message())};
}

bool is_own_snapshot(const state::Snapshot& snapshot, const std::string& saved_by) {
  schema::ClusterRecord cluster;
  if (!tables::kClusterRecord.read(snapshot, "cluster", cluster)) return false;
  return saved_by == cluster.id() || std::ranges::contains(cluster.replaces(), saved_by) ||
         std::ranges::contains(restored_clusters(snapshot), saved_by);
}

// (blocks) Returns the slices of the saved state with the access control of the living one.
Result<std::vector<std::string>> slices_keeping_access(std::unique_ptr<state::Writer> saved,
                                                       const state::Snapshot& living) {
  state::Store store;
  store.install(std::move(saved));
  const schema::LogItems writes = writes_to_keep_access(living, store.snapshot());
  if (!writes.writes().empty()) {
    const std::string entry = writes.SerializeAsString();
    STEPPE_TRY(const state::Outcome done,
               store.apply(store.snapshot().index() + 1, schema::LOG_ITEMS, as_bytes(entry)));
    if (done.refused) return *done.refused;
  }

  std::vector<std::string> slices;
  state::PersistWriter writer(store.snapshot());
  for (std::string chunk = writer.next_chunk(); !chunk.empty(); chunk = writer.next_chunk()) {
    for (size_t at = 0; at < chunk.size(); at += state::kMaxSlice)
      slices.push_back(state::pack_slice(std::string_view(chunk).substr(at, state::kMaxSlice)));
  }
  return slices;
}

// A cluster knows its members better than its own snapshots do. Those of another cluster bring their members along.
bool keeps_members(Replica& replica, const std::string& saved_by) {
  const state::Snapshot snapshot = replica.snapshot();
  return snapshot.item_index(tables::kMembers) != 0 && is_own_snapshot(snapshot, saved_by);
}

}  // namespace

schema::SnapshotFileHead SnapshotEndpoint::head_of(const state::Snapshot& snapshot) const {
  schema::SnapshotFileHead head;
  head.set_created_ns(loop_.wall().unix_ns);
  head.set_index(snapshot.index());
  head.set_term(replica_.metrics().engine.term);
  head.set_cluster_id(replica_.identity().cluster_id);
  head.set_region(core_.settings.region);
  head.set_program(std::string(program_version()));
  head.set_cluster_version(snapshot.cluster_version());
  return head;
}

// Readers check the file by a digest that comes before it. It is made twice from the same snapshot, which costs time and
// neither memory nor disk: one that is full is a reason to save a snapshot.
io::Task<Outcome<>> SnapshotEndpoint::save(const schema::SnapshotSaveRequest& request, const Call& call,
                                           endpoint::Stream& stream) {
  if (!request.query().allow_stale()) {
    if (!core_.leader) STEPPE_CO_TRY_VOID(co_await wait_to_lead(core_, call.deadline()));
    if (core_.still_leads) STEPPE_CO_TRY_VOID(co_await core_.still_leads(call.deadline()));
  }
  const state::Snapshot snapshot = replica_.snapshot();
  const schema::SnapshotFileHead head = head_of(snapshot);
  upgrade::Sha256 sum;
  SnapshotFileWriter first(head, snapshot);
  while (true) {
    const std::string piece = co_await next_piece(loop_, first);
    if (piece.empty()) break;
    if (call.deadline().stop.stop_requested()) co_return Error(Code::kCancelled, "the reader went away");
    sum.add(as_bytes(piece));
  }
  STEPPE_CO_TRY(const upgrade::Digest digest, sum.finish());
  std::string told = "sha-256=" + base64(digest);
  SnapshotFileWriter second(head, snapshot);
  while (true) {
    auto piece = std::make_unique<schema::StreamReply>();
    piece->set_payload(co_await next_piece(loop_, second));
    if (piece->payload().empty()) co_return Outcome<>();
    piece->set_digest(std::exchange(told, {}));
    STEPPE_CO_TRY_VOID(co_await stream.send(std::move(piece), call.deadline()));
  }
}

// A file on its way into the log.
struct SnapshotEndpoint::Upload {
  std::string attempt;
  SnapshotFileReader file;
  state::PersistReader state;  // checks on the way what every server will read
  uint32_t slices = 0;
  bool may_keep_access = false;
  std::optional<state::Snapshot> living;  // whose access control the slices have
};

io::Task<Outcome<>> SnapshotEndpoint::store_slice(const Upload& upload, uint32_t number, std::string packed) {
  ItemBatch batch;
  batch.put(tables::kRestoreSlices, state::restore_slice_id(upload.attempt, number), packed);
  STEPPE_CO_TRY_VOID(co_await batch.commit(core_));
  co_return Outcome<>();
}

io::Task<Outcome<>> SnapshotEndpoint::take_file(Upload& upload, const Call& call, endpoint::Stream& stream) {
  while (true) {
    STEPPE_CO_TRY(const std::unique_ptr<schema::StreamReply> piece, co_await stream.receive(call.deadline()));
    if (piece == nullptr) break;
    Result<std::vector<std::string>> slices = upload.file.feed(as_bytes(piece->payload()));
    if (!slices.ok()) co_return slices.error();
    for (std::string& slice : *slices) {
      if (upload.may_keep_access)
        upload.may_keep_access = is_own_snapshot(replica_.snapshot(), upload.file.head().cluster_id());
      auto work = [&]() -> Result<> {
        STEPPE_TRY(const std::string bytes, state::unpack_slice(slice));
        return upload.state.feed(as_bytes(bytes));
      };
      STEPPE_CO_TRY_VOID(co_await io::run_blocking(loop_, std::move(work)));
      if (!upload.may_keep_access) STEPPE_CO_TRY_VOID(co_await store_slice(upload, upload.slices++, std::move(slice)));
    }
  }
  STEPPE_CO_TRY_VOID(upload.file.finish());

  if (upload.may_keep_access) upload.living = replica_.snapshot();
  auto work = [&]() -> Result<std::vector<std::string>> {
    STEPPE_TRY(std::unique_ptr<state::Writer> whole, upload.state.finish());
    if (!upload.living) return std::vector<std::string>();
    return slices_keeping_access(std::move(whole), *upload.living);
  };
  STEPPE_CO_TRY(std::vector<std::string> edited, co_await io::run_blocking(loop_, std::move(work)));
  for (std::string& slice : edited) STEPPE_CO_TRY_VOID(co_await store_slice(upload, upload.slices++, std::move(slice)));

  if (upload.living && access_has_changed(*upload.living, replica_.snapshot()))
    co_return Error(Code::kUnavailable, "tokens, policies or intentions were changed meanwhile: try again");
  co_return Outcome<>();
}

io::Task<Outcome<>> SnapshotEndpoint::restore(const schema::SnapshotRestoreRequest& request, const Call& call,
                                              endpoint::Stream& stream) {
  if (!core_.leader) STEPPE_CO_TRY_VOID(co_await wait_to_lead(core_, call.deadline()));
  schema::LogRestore command;
  STEPPE_CO_TRY_VOID(core_.commands.allowed(command));
  if (std::exchange(restoring_, true)) co_return endpoint::too_many("another snapshot is being restored");
  co_await replica_.forget_slices();
  auto upload = std::make_unique<Upload>();
  upload->attempt = Uuid::random(core_.rng).text();
  upload->may_keep_access = core_.settings.acl.enabled && !request.acls();
  Outcome<> done = co_await take_file(*upload, call, stream);
  if (done.ok()) {
    const schema::SnapshotFileHead head = upload->file.head();
    command.set_attempt(upload->attempt);
    command.set_pieces(upload->slices);
    command.set_unix_ns(loop_.wall().unix_ns);
    command.set_keep_members(keeps_members(replica_, head.cluster_id()));
    upload.reset();
    // The only token of a new cluster would end here, before its owner has given the snapshot's recovery key.
    const bool foreign = head.cluster_id() != replica_.identity().cluster_id && !replica_.own().member_id.empty();
    const auto token = foreign ? token_to_keep(core_, call.identity().accessor()) : std::nullopt;
    done = co_await replica_.restore(command, call.deadline());
    if (done.ok()) {
      core_.log.warn(
          "the state was replaced by a saved one",
          {{"saved_index", head.index()}, {"saved_by", head.cluster_id()}, {"index", replica_.snapshot().index()}});
      if (head.cluster_id() != replica_.identity().cluster_id) co_await note_restored_cluster(core_, head.cluster_id());
      if (token) co_await keep_token(core_, *token);
    }
  }
  if (!done.ok()) co_await replica_.forget_slices();
  restoring_ = false;
  if (done.ok() || done.error().code() == Code::kUncertain) co_return done;
  co_return not_restored(done.error());
}

void SnapshotEndpoint::add_methods(endpoint::Dispatcher& dispatcher) {
  dispatcher.add_stream<Method::kOperatorSnapshotSave>(
      loop_,
      [this](const auto& request, const Call& call, endpoint::Stream& stream) { return save(request, call, stream); });
  dispatcher.add_stream<Method::kOperatorSnapshotRestore>(
      loop_, [this](const auto& request, const Call& call, endpoint::Stream& stream) {
        return restore(request, call, stream);
      });
}

}  // namespace steppe::server
