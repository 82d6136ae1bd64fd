// A server that gives up its place to join as a new one: its cluster was recovered without it (recovery.h has the other side),
// its log cannot follow the leader's, or it was alone and another cluster invited it.
#include <algorithm>
#include <format>

#include "agent/schema/cluster.pb.h"
#include "agent/schema/node.pb.h"
#include "agent/server/core/core.h"
#include "agent/server/membership/replica.h"
#include "agent/server/membership/snapshot_file.h"
#include "agent/state/built_in_pools.h"
#include "agent/state/tables/tables.h"
#include "init/base/version.h"

namespace steppe::server {

using endpoint::Method;

namespace {

constexpr Duration kShortAnswer = std::chrono::seconds(2);

}  // namespace

// Those whose place ours took.
std::vector<std::string> Replica::replaced_clusters() {
  const schema::ClusterRecord cluster = tables::kClusterRecord.find_or_new(snapshot(), "cluster").row;
  return {cluster.replaces().begin(), cluster.replaces().end()};
}

// What this server has may be newer than what the other one was recovered from: it is kept as a snapshot file.
io::Task<Result<std::string>> Replica::put_state_aside(std::string name) {
  const state::Snapshot state = snapshot();
  schema::SnapshotFileHead head;
  head.set_created_ns(parts_.loop.wall().unix_ns);
  head.set_index(state.index());
  head.set_term(metrics().engine.term);
  head.set_cluster_id(identity_.cluster_id);
  head.set_region(own_.region);
  head.set_program(std::string(program_version()));
  head.set_cluster_version(state.cluster_version());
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
    const Result<std::string> kept = co_await put_state_aside(std::format("left-{}.snap", identity_.cluster_id));
    if (!kept.ok()) {
      fail(Error(kept.error()).wrap("keep the state of a cluster whose place another one took"));
      co_return true;
    }
    // The next start asks those that are there now.
    for (const schema::ServerRecord& server : (*reply)->known()) server_->core().servers.push_back(server_info(server));
    co_await rejoin(
        std::format("this server's cluster was given up as lost and recovered without it, from {}: what it "
                    "had is kept in the file \"{}\" of its directory",
                    card.name, *kept));
    co_return true;
  }
  co_return false;
}

io::Task<void> Replica::rejoin(std::string why) {
  const Result<> anew = co_await start_anew();
  if (!anew.ok()) co_return fail(anew.error());
  rejoins_ = true;
  if (on_failure) on_failure(Error(Code::kDenied, why + ". It joins as a new server"));
}

io::Task<void> Replica::leave_diverged(Error why) {
  if (std::exchange(yielding_, true)) co_return;
  parts_.logger.error("this server's log cannot follow the leader's", {{"server", own_.name}, {"why", why}});
  const Result<std::string> kept =
      co_await put_state_aside(std::format("left-{}-{}.snap", identity_.cluster_id, snapshot().index()));
  if (!kept.ok()) co_return fail(Error(kept.error()).wrap("keep the state of a log that cannot follow the leader's"));
  co_await rejoin(std::format("{}. Its state is kept in the file \"{}\" of its directory", why.message(), *kept));
}

// Only a server that is alone, and has nothing to lose or was told to discard it.
bool Replica::may_give_up_cluster() {
  if (!established_ || servers().size() != 1 || identity_.older) return false;
  if (!joining_.as_needed) return !snapshot().holds_user_data();
  return !joining_.others.empty() && (!snapshot().holds_user_data() || joining_.discard_alone);
}

// True when this server was alone and has given its cluster up for one that it is told to join, or that invited it.
io::Task<bool> Replica::gives_up_alone() {
  const bool told = joining_.as_needed && !joining_.others.empty();
  if (servers().size() != 1 || !established_ || (!told && contacts_.empty())) co_return false;
  std::vector<connections::ServerAddress> configured;
  if (told) configured = co_await places();
  const std::vector<SeenServer> seen = co_await look_around(std::move(configured));
  const std::vector<std::string> replaced = replaced_clusters();  // whose servers join this one
  const auto other = std::ranges::find_if(seen, [&](const SeenServer& one) {
    const bool another = !one.cluster_id.empty() && one.cluster_id != identity_.cluster_id &&
                         !std::ranges::contains(replaced, one.cluster_id);
    // Of two that would both go, one has to stay.
    return another && (one.known.size() > 1 || one.stays || one.cluster_id < identity_.cluster_id);
  });
  if (other == seen.end() || yielding_) co_return false;
  std::string why = std::format("this server was alone, and {} is in a cluster that it is to join", other->info.name);
  if (!may_give_up_cluster()) {
    if (!told || servers().size() != 1) co_return false;
    parts_.logger.warn(
        "this machine is told to join others, and has jobs or other data of its own: it stays alone until that is "
        "purged, or its join block says discard = true",
        {{"jobs", snapshot().job_count()}, {"others", other->cluster_id}});
    (void)co_await io::sleep_for(parts_.loop, std::chrono::minutes(1), scope_.token());
    co_return false;
  }
  yielding_ = true;
  const Result<std::string> kept = co_await put_state_aside(std::format("left-{}.snap", identity_.cluster_id));
  if (!kept.ok()) {
    yielding_ = false;
    parts_.logger.warn("this server stays alone, as its state cannot be put aside", {{"error", kept.error()}});
    (void)co_await io::sleep_for(parts_.loop, std::chrono::minutes(1), scope_.token());
    co_return false;
  }
  why += std::format(". What it had is kept as a snapshot in the file \"{}\" of its directory", *kept);
  for (const ServerInfo& server : other->known) server_->core().servers.push_back(server);
  co_await rejoin(std::move(why));
  co_return true;
}

}  // namespace steppe::server
