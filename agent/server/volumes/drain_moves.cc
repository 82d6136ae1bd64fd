#include "agent/server/volumes/drain_moves.h"

#include <algorithm>
#include <format>

#include "agent/schema/node.pb.h"
#include "agent/server/core/duty_list.h"
#include "agent/server/nodes/node_evals.h"
#include "agent/server/nodes/node_holds.h"
#include "agent/server/volumes/move_targets.h"
#include "agent/server/volumes/move_writes.h"
#include "agent/state/tables/tables.h"
#include "agent/volumes/homes.h"
#include "agent/volumes/sets/data_set.h"
#include "agent/volumes/standby.h"
#include "init/base/text.h"

namespace steppe::server {
namespace {

constexpr Duration kDrainMovePeriod = std::chrono::milliseconds(500);
constexpr size_t kMostTargetsTried = 3, kMostRefusalsShown = 3;
// Moves share the node's disk and link, and the job of each is down for its last pass.
constexpr size_t kMostGroupsMoving = 2;

// Plans the next attempt for one group of volumes.
struct GroupPlan {
  const state::Snapshot& snapshot;
  const volumes::VolumeGroup& group;
  int64_t drain_time = 0;
  Rng& rng;
  WallTime now;
  std::set<std::string> tried = {};

  std::optional<schema::VolumeMove> failed_move(const schema::VolumeMove& volume) const {
    auto move = move_row(snapshot, volume.source_id());
    return move && move->status() == volumes::kMoveFailed && move->drain_time() == drain_time ? move : std::nullopt;
  }

  // Stopped jobs hold no drain up. Their host paths and configured volumes stay if they cannot move to a node where the
  // jobs can run. Their other volumes go to any node.
  bool may_leave_paths() const {
    return std::ranges::none_of(group.homes, std::bind_front(is_to_run, std::cref(snapshot))) &&
           std::ranges::any_of(group.volumes, [](const auto& volume) { return !volume.kind().empty(); });
  }

  endpoint::Outcome<MoveWrites> begin_on(const MoveTarget& target) const {
    std::string refusal = target.refusal;
    if (refusal.empty()) {
      refusal = may_leave_paths() ? target_refusal(snapshot, group, target.node_id)
                                  : refusal_without_stopped_jobs(snapshot, group, target.node_id);
    }
    if (!refusal.empty()) return endpoint::bad_request(refusal);

    MoveWrites all;
    const std::string group_id = Uuid::random(rng).text();
    for (schema::VolumeMove move : group.volumes) {
      move.set_target_node_id(target.node_id);
      if (const auto failed = failed_move(move)) *move.mutable_instances() = failed->instances();
      move.set_group_id(group_id);
      move.set_drain_time(drain_time);
      move.mutable_tried_node_ids()->Add(tried.begin(), tried.end());
      STEPPE_TRY(MoveWrites writes, begin_writes(snapshot, move, rng, now));
      std::ranges::move(writes, std::back_inserter(all));
    }
    return all;
  }

  // A volume whose move has failed keeps that error.
  MoveWrites give_up(const std::string& why) const {
    const bool leaves_paths = may_leave_paths();
    MoveWrites all;
    for (schema::VolumeMove move : group.volumes) {
      const bool tries_alone = leaves_paths && move.kind().empty();
      if (auto failed = failed_move(move)) {
        if (failed->given_up() && (!leaves_paths || tries_alone)) continue;
        if (tries_alone) failed->clear_drain_time();
        failed->set_given_up(!tries_alone);
        failed->set_left_behind(leaves_paths && !tries_alone);
        all.push_back(put_move(*failed));
        continue;
      }
      if (tries_alone) continue;

      move.set_left_behind(leaves_paths);
      move.set_status(volumes::kMoveFailed);
      move.set_error(why);
      move.set_end_time(now.unix_ns);
      move.set_drain_time(drain_time);
      move.set_given_up(true);
      std::ranges::move(put_latest_move(snapshot, std::move(move)), std::back_inserter(all));
    }
    return all;
  }

  std::set<std::string> nodes_with_standby() const {
    std::set<std::string> node_ids;
    for (const volumes::DataSet& set : volumes::data_sets(snapshot, group.homes))
      node_ids.insert(set.standby.node_id());
    return node_ids;
  }

  MoveWrites writes() {
    for (const schema::VolumeMove& volume : group.volumes) {
      const auto failed = failed_move(volume);
      if (!failed) continue;
      if (failed->given_up()) return give_up(failed->error());
      tried.insert(failed->tried_node_ids().begin(), failed->tried_node_ids().end());
      tried.insert(failed->target_node_id());
    }

    // A node with a standby copy needs only what has changed since.
    std::vector<MoveTarget> targets = move_targets(snapshot, group);
    const std::set<std::string> seeded = nodes_with_standby();
    std::ranges::stable_partition(targets, [&](const MoveTarget& target) { return seeded.contains(target.node_id); });
    if (!std::ranges::all_of(group.homes, std::bind_front(is_to_run, std::cref(snapshot)))) {
      std::ranges::stable_partition(
          targets, [&](const MoveTarget& target) { return target_refusal(snapshot, group, target.node_id).empty(); });
    }

    std::vector<std::string> refusals;
    for (const MoveTarget& target : targets) {
      if (tried.size() >= kMostTargetsTried || tried.contains(target.node_id)) continue;
      auto begun = begin_on(target);
      if (begun.ok()) return *std::move(begun);
      if (refusals.size() < kMostRefusalsShown)
        refusals.push_back(std::format("{}: {}", node_for_people(snapshot, target.node_id), begun.error().message()));
    }
    return give_up(refusals.empty() ? "no other node is ready and eligible"
                                    : "no node can take it: " + join(refusals, "; "));
  }
};

// The end of a failed move is awaited too, unless its target is lost.
bool group_is_moving(const state::Snapshot& snapshot, const volumes::VolumeGroup& group) {
  return std::ranges::any_of(group.volumes, [&](const schema::VolumeMove& volume) {
    const auto move = move_row(snapshot, volume.source_id());
    if (!move || !volumes::has_work_left(*move)) return false;
    return move->status() != volumes::kMoveFailed || node_is_up(snapshot, move->target_node_id());
  });
}

MoveWrites next_drain_writes(const state::Snapshot& snapshot, const schema::Node& node, Rng& rng, WallTime now) {
  std::vector<volumes::VolumeGroup> groups = volumes::data_of_drain(snapshot, node).groups;
  if (std::erase_if(groups, std::bind_front(group_is_moving, std::cref(snapshot))) >= kMostGroupsMoving) return {};

  for (const volumes::VolumeGroup& group : groups) {
    const auto may_move = [](const volumes::DataSet& set) { return set.allows(volumes::DataAction::kMove); };
    if (!std::ranges::all_of(volumes::data_sets(snapshot, group.homes), may_move)) continue;

    MoveWrites writes = GroupPlan{snapshot, group, node.last_drain().updated_at(), rng, now}.writes();
    if (!writes.empty()) return writes;
  }
  return {};
}

// A draining node starts nothing, so a job that was stopped for a move in vain stays down until the drain ends.
bool drain_strands_job(const state::Snapshot& snapshot, const schema::Node& node) {
  bool stopped = false;
  for (const auto& move : tables::kVolumeMoves.list(snapshot)) {
    if (move.source_node_id() != node.id() || move.superseded() || move.left_behind()) continue;
    if (move.status() == volumes::kMoveRunning && move.stopping()) return false;

    const bool in_vain = move.status() == volumes::kMoveFailed && move.given_up() && !move.instances().empty();
    stopped = stopped || (in_vain && move.drain_time() == node.last_drain().updated_at());
  }
  return stopped;
}

// This does what `node drain -disable` does, so a rollout that holds the node keeps it closed.
io::Task<endpoint::Outcome<>> cancel_data_drain(Core& core, NodeId id, std::stop_token stop) {
  STEPPE_CO_TRY([[maybe_unused]] const io::Permits::Held turn, co_await core.holds.take({.stop = std::move(stop)}));
  STEPPE_CO_TRY(const bool takes_effect, co_await note_operator(core, id, OperatorWish::kLetIn));
  if (!takes_effect) co_return endpoint::Outcome<>();

  schema::LogNodeDrain command;
  command.set_node_id(id.text());
  command.set_mark_eligible(true);
  (*command.mutable_meta())[volumes::kMoveDataMeta] = volumes::kMoveFailed;
  command.set_unix_ns(core.loop.wall().unix_ns);
  command.set_updated_at(command.unix_ns() / std::nano::den);
  command.mutable_event()->set_message("Node drain canceled, because a volume did not move");
  command.mutable_event()->set_subsystem("Drain");
  command.mutable_event()->set_timestamp(command.unix_ns());

  STEPPE_CO_TRY(const state::Outcome done, co_await core.commands.request(schema::LOG_NODE_DRAIN, command));
  core.log.warn("a drain is cancelled, because a volume did not move", {{"node", id}});
  STEPPE_CO_TRY_VOID(co_await store_node_evals(core, id, done.index));
  co_return endpoint::Outcome<>();
}

}  // namespace

void DrainMoves::note(const NodeId& id) {
  draining_.insert(id);
  core_.duties.wake(Duty::kDrainMoves);
}

io::Task<endpoint::Outcome<>> DrainMoves::look_at(NodeId id, std::stop_token stop) {
  const auto node = core_.store.snapshot().node(id).transform(&state::NodeView::decode);
  if (!node || !volumes::drains_with_data(*node)) {
    draining_.erase(id);
    co_return endpoint::Outcome<>();
  }

  if (drain_strands_job(core_.store.snapshot(), *node)) {
    STEPPE_CO_TRY_VOID(co_await cancel_data_drain(core_, id, std::move(stop)));
    co_return endpoint::Outcome<>();
  }

  const auto make = [&](const state::Snapshot& snapshot) -> endpoint::Outcome<MoveWrites> {
    return next_drain_writes(snapshot, *node, core_.rng, core_.loop.wall());
  };
  co_return co_await core_.data.begin(make, {.stop = std::move(stop)});
}

io::Task<endpoint::Outcome<>> DrainMoves::advance(DutyPass& pass) {
  endpoint::Outcome<> all;
  for (const NodeId& id : std::set(draining_)) {
    const endpoint::Outcome<> done = co_await look_at(id, pass.stop);
    if (!done.ok()) all = done;
  }

  if (!draining_.empty()) pass.again_in(kDrainMovePeriod);
  co_return all;
}

}  // namespace steppe::server
