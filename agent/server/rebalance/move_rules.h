#pragma once

#include <set>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "agent/schema/log.pb.h"
#include "agent/schema/rebalance.pb.h"
#include "agent/state/snapshot.h"
#include "agent/state/tables/row_keys.h"
#include "init/base/clock.h"

// The steps of a rebalance. All of it is stored, so the next leader goes on from there. Pure.
//
//   state     event                                                            next
//   pending   the moves whose room it needs have ended, and its groups keep    moving: the scheduler gets its order
//               count - migrate.max_parallel healthy allocations, at least one
//   pending   it must stay now, or has waited for healthy_deadline             skipped
//   moving    an evaluation has left it where it was                           skipped
//   moving    it has stopped, and its replacement is healthy                   done
//   moving    its replacement fails, or is not healthy in time                 failed
//   either    its job is changed                                               skipped
//
// After a move that is not done, the job's later ones are skipped: they were planned for another layout. After a
// failure, so are all others to that node.
namespace steppe::rebalance {

inline constexpr std::string_view kLatestRow = "latest";  // of tables::kRebalance
inline constexpr const char *kPlanning = "planning", *kRunning = "running";

bool is_open(const schema::Rebalance& rebalance);
// A cancelled one may still have moves under way.
bool needs_steps(const schema::Rebalance& rebalance);
// Whether a rollout has taken a node out of service. Edge nodes do not count.
bool rollout_holds_node(const state::Snapshot& snapshot);

// What the leader knows beside the state.
struct LeaderView {
  std::span<const NodeId> unheard = {};  // sorted
  Duration quiet{};  // for how long this leader has seen no move change its state
};

struct MoveStep {
  std::set<state::JobName> evaluate;  // the jobs whose orders the scheduler has yet to see
  bool has_progress = false;  // A move has changed its state, or its download has advanced.
};
// Requires that `rebalance` is planned.
MoveStep advance(const state::Snapshot& snapshot, const LeaderView& leader, schema::Rebalance& rebalance);

// Skips the moves that have not begun.
void cancel(schema::Rebalance& rebalance, const std::string& why);

// The writes that bring the row and the scheduler's orders up to date. They fail if the row has changed since the
// snapshot.
std::vector<schema::ItemWrite> writes_for(const state::Snapshot& snapshot, const schema::Rebalance& rebalance);

}  // namespace steppe::rebalance
