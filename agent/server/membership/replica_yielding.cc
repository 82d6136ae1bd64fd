// A server that comes back after its cluster was given up as lost: recovery.h has the other side.
#include <algorithm>
#include <format>

#include "agent/schema/cluster.pb.h"
#include "agent/server/core/core.h"
#include "agent/server/membership/replica.h"
#include "agent/server/membership/snapshot_file.h"
#include "init/base/version.h"

namespace steppe::server {

using endpoint::Method;

namespace {

constexpr Duration kShortAnswer = std::chrono::seconds(2);

}  // namespace

// Those whose place ours took.
std::vector<std::string> Replica::replaced_clusters() {
  schema::ClusterRecord cluster;
  const state::Snapshot state = snapshot();
  const auto stored = state.item(state::kClusterItems, "cluster");
  if (!stored || !cluster.ParseFromString(stored->value())) return {};
  return {cluster.replaces().begin(), cluster.replaces().end()};
}

// What this server has may be newer than what the other one was recovered from: it is kept as a snapshot file.
io::Task<Result<std::string>> Replica::put_state_aside() {
  const state::Snapshot state = snapshot();
  schema::SnapshotFileHead head;
  head.set_created_ns(parts_.loop.wall().unix_ns);
  head.set_index(state.index());
  head.set_term(metrics().engine.term);
  head.set_cluster_id(identity_.cluster_id);
  head.set_region(own_.region);
  head.set_program(std::string(kProgramVersion));
  head.set_cluster_version(state.cluster_version());
  std::string name = std::format("left-{}.snap", identity_.cluster_id);
  const std::string part = name + ".part";
  STEPPE_CO_TRY(const std::unique_ptr<io::File> file, co_await parts_.directory.open(part, io::OpenMode::kCreate));
  STEPPE_CO_TRY_VOID(co_await file->truncate(0));
  SnapshotFileWriter writer(head, state);
  uint64_t size = 0;
  while (true) {
    auto work = [&writer] { return writer.next(); };
    const std::string piece = co_await io::run_blocking(parts_.loop, std::move(work));
    if (piece.empty()) break;
    STEPPE_CO_TRY_VOID(co_await file->write_at(size, as_bytes(piece)));
    size += piece.size();
  }
  STEPPE_CO_TRY_VOID(co_await file->sync());
  STEPPE_CO_TRY_VOID(co_await parts_.directory.rename(part, name));
  STEPPE_CO_TRY_VOID(co_await parts_.directory.sync());
  co_return name;
}

// True when this server has met a cluster that took the place of its own: it has ended then, and joins that at its next start.
io::Task<bool> Replica::yields() {
  if (yielding_) co_return true;
  schema::ServerLookRequest request;
  fill_record(own_, *request.mutable_asker());
  for (const connections::ConnectionPtr& other : parts_.conn_pool.servers()) {
    const connections::Card& card = other->peer.card;
    if (left_ || card.cluster_id.empty() || card.cluster_id == identity_.cluster_id) continue;
    const io::Deadline soon = io::Deadline::in(parts_.loop, kShortAnswer, scope_.token());
    auto reply = co_await other->caller->call<Method::kServerLook>(request, {.home = &parts_.loop, .deadline = soon});
    if (!reply.ok() || !std::ranges::contains((*reply)->replaces(), identity_.cluster_id)) continue;
    if (std::exchange(yielding_, true)) co_return true;
    const Result<std::string> kept = co_await put_state_aside();
    if (!kept.ok()) {
      fail(Error(kept.error()).wrap("keep the state of a cluster whose place another one took"));
      co_return true;
    }
    // The next start asks those that are there now.
    for (const schema::ServerRecord& server : (*reply)->known()) server_->core().servers.push_back(server_info(server));
    const Result<> anew = co_await start_anew();
    fail(anew.ok()
             ? Error(Code::kDenied,
                     std::format(
                         "this server's cluster was given up as lost and recovered without it, from {}: what it had "
                         "is kept in the file \"{}\" of its directory, and when it starts again it joins the others",
                         card.name, *kept))
             : anew.error());
    co_return true;
  }
  co_return false;
}

}  // namespace steppe::server
