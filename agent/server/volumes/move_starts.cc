#include "agent/server/volumes/move_starts.h"

#include <algorithm>
#include <format>

#include "agent/model/advice/command_line.h"
#include "agent/server/volumes/move_targets.h"
#include "agent/volumes/homes.h"
#include "agent/volumes/moves.h"
#include "agent/volumes/node_data.h"

namespace steppe::server {
namespace {

constexpr Duration kMoveStartPatience = std::chrono::minutes(5);
// After this, the allocation that has started may have been collected.
constexpr Duration kMoveStartShown = std::chrono::hours(1);

enum class MoveStart : uint8_t { kPending, kFailed, kStarted };

MoveStart start_on_target(const state::Snapshot& snapshot, const schema::VolumeMove& move, const schema::Home& home) {
  MoveStart start = MoveStart::kPending;
  for (const auto& alloc : snapshot.allocs_by_job(home.namespace_(), home.job_id(), state::Incarnation::kCurrent)) {
    if (alloc.name() != home.name() || alloc.node_id().text() != move.target_node_id()) continue;
    if (alloc.client_status() == state::ClientStatus::kRunning && !alloc.terminal()) return MoveStart::kStarted;
    if (alloc.client_status() == state::ClientStatus::kFailed && alloc.create_time() >= move.end_time())
      start = MoveStart::kFailed;
  }
  return start;
}

}  // namespace

void add_starts(const state::Snapshot& snapshot, WallTime now, schema::VolumeMove& move) {
  const Duration since_end = now - WallTime{move.end_time()};
  if (move.status() != volumes::kMoveComplete || move.instances().empty() || since_end > kMoveStartShown) return;

  for (const schema::Home& home : volumes::homes_on(snapshot, move.source_node_id())) {
    if (home.namespace_() != move.space() || !std::ranges::contains(move.instances(), home.name())) continue;
    if (!is_to_run(snapshot, home)) continue;

    const schema::HomeCopy& newest = home.copies(0);
    const auto is_coming = [&](const schema::HomeData& data) { return volumes::is_on_its_way(snapshot, home, data); };
    if (newest.node_id() == move.source_node_id() && std::ranges::any_of(newest.data(), is_coming))
      move.add_starting(home.name());
    if (newest.node_id() != move.target_node_id()) continue;

    const MoveStart start = start_on_target(snapshot, move, home);
    if (start == MoveStart::kStarted) continue;
    move.add_starting(home.name());
    if (start == MoveStart::kPending && since_end < kMoveStartPatience) continue;
    move.set_start_error(
        std::format("instance {} has {} on the new node: {} says why", home.name(),
                    start == MoveStart::kFailed ? "failed" : "not started",
                    CommandLine("health").in(home.namespace_()).option("-job", home.job_id()).quoted()));
  }
}

}  // namespace steppe::server
