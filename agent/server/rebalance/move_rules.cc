#include "agent/server/rebalance/move_rules.h"

#include <algorithm>
#include <format>
#include <map>

#include "agent/model/schedule/pause.h"
#include "agent/model/update_kind.h"
#include "agent/scheduler/rebalance/instances.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/rollout.pb.h"
#include "agent/schema/task_download.h"
#include "agent/server/restarts/restart_rules.h"
#include "agent/server/services/alloc_health.h"
#include "agent/state/edge/edge_nodes.h"
#include "agent/state/row_facts.h"
#include "agent/state/tables/tables.h"
#include "agent/volumes/rows.h"
#include "init/base/text.h"

namespace steppe::rebalance {
namespace {

using Move = schema::RebalanceMove;

constexpr const char *kPending = "pending", *kMoving = "moving", *kDone = "done", *kSkipped = "skipped",
                     *kFailed = "failed";
constexpr Duration kMinPatience = std::chrono::minutes(1);
// A replacement's healthy_deadline begins when its predecessor has stopped.
constexpr Duration kTimeToStop = std::chrono::minutes(5);

struct NextState {
  const char* state;
  std::string description = {};
  bool has_advanced = false;  // by a download
};

bool is_unfinished(const Move& move) { return move.state() == kPending || move.state() == kMoving; }
state::JobName job_of(const Move& move) { return {move.namespace_(), move.job_id()}; }

Duration patience_for(const schema::Job& job, const Move& move) {
  Duration longest = kMinPatience;
  for (const schema::TaskGroup& group : job.task_groups()) {
    if (move.group().empty() || move.group() == group.name())
      longest = std::max(longest, Duration(group.migrate().healthy_deadline()));
  }
  return longest;
}

// What has arrived of the downloads that the instance waits for.
uint64_t bytes_of_downloads(const Instance& instance) {
  uint64_t bytes = 0;
  for (const state::AllocView& view : instance.allocs) {
    const schema::Allocation alloc = view.decode(state::WithJob::kNo);
    for (const auto& [name, task] : alloc.task_states()) {
      const std::optional<schema::TaskDownload> download = schema::TaskDownload::under_way(task);
      if (download && !download->is_repeated) bytes += download->arrived;
    }
  }
  return bytes;
}

// Takes the moves in their order, and remembers what the earlier ones mean for the later.
class MoveStepper {
 public:
  MoveStepper(const state::Snapshot& snapshot, const LeaderView& leader) : snapshot_(snapshot), leader_(leader) {}

  MoveStep run(schema::Rebalance& rebalance) {
    for (const Move& move : rebalance.moves()) {
      if (move.state() == kFailed) bad_nodes_.insert(move.to_node_id());
    }

    for (Move& move : *rebalance.mutable_moves()) {
      if (is_unfinished(move)) {
        NextState next = next_state(move);
        step_.has_progress = step_.has_progress || move.state() != next.state || next.has_advanced;
        move.set_state(next.state);
        move.set_description(std::move(next.description));
      }
      remember(move);
    }
    return std::move(step_);
  }

 private:
  struct EarlierMoves {
    bool has_pending = false, has_setback = false;
    std::set<std::string> moving;  // the names of instances
  };

  void remember(const Move& move) {
    EarlierMoves& earlier = earlier_[job_of(move)];
    if (move.state() == kPending) earlier.has_pending = true;
    if (move.state() == kMoving) earlier.moving.insert(move.name());
    if (move.state() == kSkipped || move.state() == kFailed) earlier.has_setback = true;
    if (move.state() == kFailed) bad_nodes_.insert(move.to_node_id());
    if (is_unfinished(move)) being_left_.insert(move.from_node_id());
  }

  NextState next_state(Move& move) {
    const auto job = snapshot_.job(move.namespace_(), move.job_id());
    if (!job || job->stop() || job->job_modify_index() != move.job_modify_index())
      return {kSkipped, "its job has changed"};
    if (move.state() == kMoving) return follow(job->decode(), move);

    const EarlierMoves& earlier = earlier_[job_of(move)];
    if (earlier.has_setback) return {kSkipped, "an earlier move of its job was not done"};
    if (bad_nodes_.contains(move.to_node_id())) return {kSkipped, "another move to that node has failed"};
    if (earlier.has_pending || earlier.moving.contains(move.name()) || being_left_.contains(move.to_node_id()))
      return {kPending};
    return begin(job->decode(), move);
  }

  bool is_heard(const NodeId& id) const {
    const auto node = snapshot_.node(id);
    return node && node->status() == state::NodeStatus::kReady && !std::ranges::binary_search(leader_.unheard, id);
  }

  // Returns "" for a healthy allocation. One that its node has once found unhealthy may have recovered.
  std::string obstacle_of(const state::AllocView& alloc) const {
    if (!is_heard(alloc.node_id())) return "its node is silent";
    if (alloc.migrate()) return "it is leaving its node";
    if (!alloc.healthy() && state::has_deployment_status(alloc)) return "it is not healthy yet";

    const bool was_unhealthy = !alloc.healthy().value_or(true);
    return server::health_obstacle(snapshot_, alloc,
                                   was_unhealthy ? server::Disruption::kRestart : server::Disruption::kRollout);
  }

  bool serves(const state::AllocView& alloc) const {
    return obstacle_of(alloc).empty() && !model::has_paused_task(alloc.decode(state::WithJob::kNo));
  }

  // Returns "" if each of its groups can spare the instance.
  std::string why_needed(const schema::Job& job, const Move& move, const std::vector<Instance>& instances) {
    std::map<std::string_view, int64_t> leaving, healthy;
    for (const Instance& instance : instances) {
      if (earlier_[job_of(move)].moving.contains(instance.name)) continue;
      for (const state::AllocView& alloc : instance.allocs) {
        if (instance.name == move.name()) ++leaving[alloc.task_group()];
        else if (serves(alloc)) ++healthy[alloc.task_group()];
      }
    }

    for (const auto& [name, own] : leaving) {
      const schema::TaskGroup& group = *model::find_group(job, name);
      const int64_t floor =
          std::max<int64_t>(group.count() - std::max(max_parallel_moves(group), own), group.count() > own ? 1 : 0);
      if (healthy[name] < floor)
        return std::format("group {} needs {} healthy without it, and has {}", name, floor, healthy[name]);
    }
    return "";
  }

  NextState begin(const schema::Job& job, Move& move) {
    const std::vector<Instance> instances = live_instances(snapshot_, job, move.group());
    const auto instance = std::ranges::find(instances, move.name(), &Instance::name);
    if (instance == instances.end() || instance->node_id().text() != move.from_node_id())
      return {kSkipped, "it has left that node"};
    if (std::string why = why_instance_stays(snapshot_, job, *instance); !why.empty()) return {kSkipped, why};

    const auto target = volumes::find_node(snapshot_, move.to_node_id());
    if (!target || !target->eligible()) return {kSkipped, move.to() + " takes no work"};

    std::string wait = why_needed(job, move, instances);
    const auto restart = restarts::stored_restart(snapshot_, move.namespace_(), move.job_id());
    if (restart && restart->status() == restarts::kRunning) wait = "its job is being restarted";
    if (!is_heard(instance->node_id())) wait = move.from() + " is silent";
    if (!is_heard(target->id())) wait = move.to() + " is silent";
    if (!wait.empty()) {
      const bool is_stuck = earlier_[job_of(move)].moving.empty() && !step_.has_progress;
      return {is_stuck && leader_.quiet > patience_for(job, move) ? kSkipped : kPending, wait};
    }

    for (const state::AllocView& alloc : instance->allocs) move.add_alloc_ids(alloc.id().text());
    step_.evaluate.insert(job_of(move));
    return {kMoving};
  }

  NextState follow(const schema::Job& job, const Move& move) {
    const auto still_runs = [&](const std::string& id) {
      const auto alloc = volumes::find_alloc(snapshot_, id);
      return alloc && !alloc->terminal();
    };
    const bool is_untouched = std::ranges::any_of(move.alloc_ids(), still_runs);
    NextState next = is_untouched ? await_scheduler(move) : await_replacement(job, move);

    if (next.has_advanced) return next;
    if (std::string_view(next.state) != kMoving || leader_.quiet <= patience_for(job, move) + kTimeToStop) return next;
    if (is_untouched) return {kSkipped, "its job was not evaluated in time"};
    return {kFailed, next.description};
  }

  NextState await_scheduler(const Move& move) {
    const uint64_t ordered_at = tables::kMoveOrders.row_index(snapshot_, job_of(move).key());
    bool is_queued = false;
    for (const state::EvalView& eval : snapshot_.evals_by_job(move.namespace_(), move.job_id())) {
      if (eval.create_index() <= ordered_at || eval.wait_until() != 0) continue;
      if (eval.status() == state::EvalStatus::kComplete)
        return {kSkipped, "the scheduler could not place it on " + move.to()};
      is_queued = is_queued || eval.status() == state::EvalStatus::kPending;
    }

    if (!is_queued) step_.evaluate.insert(job_of(move));
    return {kMoving};
  }

  NextState await_replacement(const schema::Job& job, const Move& move) const {
    const auto target = volumes::find_node(snapshot_, move.to_node_id());
    if (!target || target->status() == state::NodeStatus::kDown) return {kFailed, move.to() + " is down"};

    const std::vector<Instance> instances = live_instances(snapshot_, job, move.group());
    const auto instance = std::ranges::find(instances, move.name(), &Instance::name);
    if (instance == instances.end() || std::ssize(instance->allocs) < move.alloc_ids_size())
      return {kFailed, "it has ended"};

    for (const state::AllocView& alloc : instance->allocs) {
      if (alloc.node_id().text() != move.to_node_id()) return {kFailed, "it was replaced on another node"};
      if (!alloc.healthy().value_or(true))
        return {kFailed, std::format("its allocation {} is unhealthy", alloc.id().short_text())};
    }
    for (const std::string& id : move.alloc_ids()) {
      const auto old = volumes::find_alloc(snapshot_, id);
      if (old && !old->client_terminal()) return {kMoving, "it is stopping"};
    }
    if (const uint64_t bytes = bytes_of_downloads(*instance); bytes != 0) {
      const std::string text = std::format("it has downloaded {} bytes", bytes);
      return {kMoving, text, text != move.description()};
    }
    for (const state::AllocView& alloc : instance->allocs) {
      if (std::string obstacle = obstacle_of(alloc); !obstacle.empty()) return {kMoving, obstacle};
    }
    return {kDone};
  }

  const state::Snapshot& snapshot_;
  const LeaderView& leader_;
  MoveStep step_;
  std::map<state::JobName, EarlierMoves> earlier_;
  std::set<std::string> being_left_, bad_nodes_;  // node ids
};

void conclude(schema::Rebalance& rebalance) {
  std::map<std::string, int> counts;
  for (const Move& move : rebalance.moves()) ++counts[move.state()];
  const bool is_whole = !counts.contains(kSkipped) && !counts.contains(kFailed);
  if (is_whole && rebalance.truncated()) return rebalance.set_status(kPlanning);

  std::vector<std::string> parts;
  parts.reserve(counts.size());
  for (const auto& [state, count] : counts) parts.push_back(std::format("{} {}", count, state));
  rebalance.set_status(is_whole ? "complete" : "incomplete");
  rebalance.set_status_description(parts.empty() ? "nothing to move" : join(parts, ", "));
}

}  // namespace

bool is_open(const schema::Rebalance& rebalance) {
  return rebalance.status() == kPlanning || rebalance.status() == kRunning;
}

bool needs_steps(const schema::Rebalance& rebalance) {
  return is_open(rebalance) || std::ranges::any_of(rebalance.moves(), is_unfinished);
}

bool rollout_holds_node(const state::Snapshot& snapshot) {
  bool holds = false;
  tables::kNodeHolds.each(snapshot, "", [&](const state::ItemView& row, const schema::NodeHold& hold) {
    const auto node = volumes::find_node(snapshot, std::string(row.id()));
    holds = holds || (!hold.rollout_id().empty() && node && !state::is_edge(*node));
  });
  return holds;
}

MoveStep advance(const state::Snapshot& snapshot, const LeaderView& leader, schema::Rebalance& rebalance) {
  if (is_open(rebalance) && rollout_holds_node(snapshot)) cancel(rebalance, "a rollout has begun");

  MoveStep step = MoveStepper(snapshot, leader).run(rebalance);
  if (is_open(rebalance) && std::ranges::none_of(rebalance.moves(), is_unfinished)) conclude(rebalance);
  return step;
}

void cancel(schema::Rebalance& rebalance, const std::string& why) {
  rebalance.set_status("cancelled");
  rebalance.set_status_description(why);
  for (Move& move : *rebalance.mutable_moves()) {
    if (move.state() != kPending) continue;
    move.set_state(kSkipped);
    move.set_description(why);
  }
}

std::vector<schema::ItemWrite> writes_for(const state::Snapshot& snapshot, const schema::Rebalance& rebalance) {
  std::map<std::string, schema::MoveOrders, std::less<>> orders;
  for (const Move& move : rebalance.moves()) {
    if (move.state() != kMoving) continue;
    Move& order = *orders[job_of(move).key()].add_moves();
    order = move;
    order.clear_description();
  }

  std::vector<schema::ItemWrite> writes;
  state::each_item_below(snapshot, tables::kMoveOrders, "", [&](const state::ItemView& row) {
    const auto wanted = orders.find(row.id());
    if (wanted == orders.end()) writes.push_back(tables::kMoveOrders.erase(row.id()));
    else if (wanted->second.SerializeAsString() == row.value()) orders.erase(wanted);
    return true;
  });
  for (const auto& [key, row] : orders) writes.push_back(tables::kMoveOrders.put(key, row));

  const auto stored = snapshot.item(tables::kRebalance, kLatestRow);
  if (!writes.empty() || !stored || stored->value() != rebalance.SerializeAsString())
    writes.push_back(tables::kRebalance.put(kLatestRow, rebalance, stored ? stored->modify_index() : 0));
  return writes;
}

}  // namespace steppe::rebalance
