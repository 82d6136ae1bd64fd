#include "agent/scheduler/update_turn.h"

#include <google/protobuf/util/message_differencer.h>

#include <algorithm>

#include "agent/model/alloc_status.h"
#include "agent/model/next_version.h"
#include "agent/scheduler/alloc_sort.h"
#include "agent/scheduler/eval_run.h"
#include "agent/state/edge/edge_nodes.h"

namespace steppe::scheduler {
namespace {

UpdateTurn reported_turn(const JobAlloc& item, uint64_t version) {
  using Stage = model::UpdateReport::Stage;
  if (item.away && !replace_on_disconnect(item)) return UpdateTurn::kParked;
  if (model::asked_version(*item.alloc) != version) return UpdateTurn::kToAsk;

  const auto report = model::update_report(*item.alloc);
  if (!report || report->version != version) return UpdateTurn::kPreparing;
  if (report->stage == Stage::kLocked) return UpdateTurn::kParked;
  return report->stage == Stage::kReady ? UpdateTurn::kPrepared : UpdateTurn::kPreparing;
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

UpdateTurn update_turn(EvalRun& run, const JobAlloc& item, const schema::TaskGroup& group) {
  const schema::Job& job = *run.job;
  const bool dry_run = run.options.annotate || run.eval.annotate_plan();
  if (dry_run || (job.type() != "service" && job.type() != "system")) return UpdateTurn::kAtOnce;
  if (item.job == nullptr || item.job->create_index() != job.create_index() || model::terminal(*item.alloc))
    return UpdateTurn::kAtOnce;
  if (item.away && !replace_on_disconnect(item)) return UpdateTurn::kParked;

  const auto node = run.snapshot.node(run.view_of(*item.alloc).node_id());
  const schema::TaskGroup* before = run.group_of(*item.job, group.name());
  if (before == nullptr || !node || !node->placeable() || !has_ever_worked(*item.alloc)) return UpdateTurn::kAtOnce;
  if (state::node_attribute(*node, model::kPreparesUpdatesAttribute).empty()) return UpdateTurn::kAtOnce;

  // A download is of use only if the new version is to run on this node.
  const bool stays = same_preferences(*item.job, job) && same_preferences(*before, group);
  if (!state::is_edge(*node) && (!stays || !model::needs_downloads(*before, group))) return UpdateTurn::kAtOnce;
  if (!run.table(job, group).knows(node->ordinal())) return UpdateTurn::kAtOnce;

  return reported_turn(item, job.version());
}

void order_for_update(AllocSet& allocs, uint64_t version) {
  std::ranges::stable_sort(allocs, {}, [&](const JobAlloc& item) { return reported_turn(item, version); });
}

void ask_to_prepare(EvalRun& run, const JobAlloc& item) {
  schema::Allocation update = *item.alloc;
  *update.mutable_job() = *item.job;
  update.set_modify_time(run.options.now.unix_ns);
  if (unknown_since(update)) note_status(update, update.client_status(), run.options.now);

  model::ask_for_version(update, run.job->version(), run.options.now);
  run.plan.add(std::move(update));
}

}  // namespace steppe::scheduler
