#include "agent/scheduler/update_turn.h"

#include <google/protobuf/util/message_differencer.h>

#include <algorithm>

#include "agent/model/alloc_status.h"
#include "agent/model/updates/downloads.h"
#include "agent/model/updates/protocol.h"
#include "agent/scheduler/alloc_sort.h"
#include "agent/scheduler/eval_run.h"
#include "agent/state/edge/edge_nodes.h"

namespace steppe::scheduler {
namespace {

std::optional<uint64_t> ordered_version_of(const JobAlloc& item) {
  return model::ordered_version(*item.alloc, item.job == nullptr ? 0 : item.job->version());
}

UpdateTurn reported_turn(const JobAlloc& item, uint64_t version) {
  if (item.away && !replace_on_disconnect(item)) return UpdateTurn::kParked;
  if (ordered_version_of(item) != version) return UpdateTurn::kToAsk;

  const auto report = model::update_report(*item.alloc);
  const schema::UpdateOrder& order = item.alloc->update_order();
  if (!report || report->version() != version || report->turn() != order.turn()) return UpdateTurn::kPreparing;

  switch (report->stage()) {
    case schema::UpdateReport::LOCKED: return UpdateTurn::kParked;
    case schema::UpdateReport::READY: return UpdateTurn::kPrepared;
    case schema::UpdateReport::DOWNLOADED: return UpdateTurn::kToAskAgain;
    default: return UpdateTurn::kPreparing;
  }
}

bool fits_in_its_place(EvalRun& run, const JobAlloc& item, GroupTable& table, uint32_t ordinal) {
  run.stop({item, model::kAllocUpdating, {}, {}});
  run.touch(ordinal, item.alloc->task_group(), -1);
  GroupTable::Request request;
  request.alloc_name = item.alloc->name();
  request.preempt_below = run.preempt_below();
  const std::optional<Chosen> chosen = table.select_on(ordinal, request, run.rng);
  const bool fits = chosen && !run.over_quota(*chosen);

  run.undo_stop(*item.alloc);
  run.touch(ordinal, item.alloc->task_group(), 1);
  return fits;
}

void keep_version(EvalRun& run, const JobAlloc& item, schema::Allocation update) {
  *update.mutable_job() = *item.job;
  update.set_modify_time(run.options.now.unix_ns);
  if (unknown_since(update)) note_status(update, update.client_status(), run.options.now);
  run.plan.add(std::move(update));
}

// After a reboot it is pending for a moment, and still worth keeping.
bool has_ever_worked(const schema::Allocation& alloc) {
  const auto started = [](const auto& task) { return task.second.started_at() != 0; };
  return alloc.client_status() == "running" || std::ranges::any_of(alloc.task_states(), started);
}

template <class JobOrGroup>
bool same_preferences(const JobOrGroup& a, const JobOrGroup& b) {
  const auto same = [](const auto& x, const auto& y) {
    return google::protobuf::util::MessageDifferencer::Equals(x, y);
  };
  return std::ranges::equal(a.affinities(), b.affinities(), same) && std::ranges::equal(a.spreads(), b.spreads(), same);
}

}  // namespace

UpdateTurn update_turn(EvalRun& run, const JobAlloc& item, const schema::Job& job, const schema::TaskGroup& group) {
  const bool dry_run = run.options.annotate || run.eval.annotate_plan();
  if (dry_run || (job.type() != "service" && job.type() != "system")) return UpdateTurn::kAtOnce;
  if (item.job == nullptr || item.job->create_index() != job.create_index() || model::terminal(*item.alloc))
    return UpdateTurn::kAtOnce;
  if (item.away && !replace_on_disconnect(item)) return UpdateTurn::kParked;

  const auto node = run.snapshot.node(run.view_of(*item.alloc).node_id());
  const schema::TaskGroup* before = run.group_of(*item.job, group.name());
  if (before == nullptr || !node || !node->placeable() || !has_ever_worked(*item.alloc)) return UpdateTurn::kAtOnce;

  // A download is of use only if the new version is to run on this node.
  const bool stays = same_preferences(*item.job, job) && same_preferences(*before, group);
  const bool is_careful = run.fleet || state::is_edge(*node);
  if (!is_careful && (!stays || !model::needs_downloads(*before, group))) return UpdateTurn::kAtOnce;
  GroupTable& table = run.table(job, group);
  if (!table.knows(node->ordinal()) || run.cluster.is_below_floor(node->ordinal())) return UpdateTurn::kAtOnce;

  // A node that has no room for the new version would be asked for its lock again and again.
  const UpdateTurn turn = reported_turn(item, job.version());
  const bool is_futile = turn == UpdateTurn::kToAskAgain && !fits_in_its_place(run, item, table, node->ordinal());
  return is_futile ? UpdateTurn::kAtOnce : turn;
}

void order_for_update(AllocSet& allocs, uint64_t version) {
  std::ranges::stable_sort(allocs, {}, [&](const JobAlloc& item) { return reported_turn(item, version); });
}

void ask_to_prepare(EvalRun& run, const JobAlloc& item, uint64_t version) {
  schema::Allocation update = *item.alloc;
  model::order_update(update, version);
  keep_version(run, item, std::move(update));
}

bool withdraw_order(EvalRun& run, const JobAlloc& item) {
  if (item.job == nullptr || !ordered_version_of(item)) return false;

  schema::Allocation update = *item.alloc;
  model::withdraw_order(update);
  keep_version(run, item, std::move(update));
  return true;
}

void hurry_waiting_stops(EvalRun& run, const AllocSet& allocs) {
  for (const JobAlloc& item : allocs) {
    const schema::Allocation& alloc = *item.alloc;
    if (model::client_terminal(alloc) || !model::stop_waits(alloc)) continue;

    const auto node = run.snapshot.node(run.view_of(alloc).node_id());
    if (!node || node->status() == state::NodeStatus::kDown) continue;
    if (model::job_stopped(run.job)) run.plan.stop(alloc, model::kAllocOfStoppedJob, {}, {});
    else if (node->draining()) run.plan.stop(alloc, model::kAllocMigrating, {}, {});
  }
}

}  // namespace steppe::scheduler
