#include "agent/scheduler/device_turns.h"

#include <algorithm>

#include "agent/model/alloc_status.h"
#include "agent/scheduler/eval_run.h"

namespace steppe::scheduler {
namespace {

bool have_same_groups(const schema::Job& a, const schema::Job& b) {
  return a.task_groups_size() == b.task_groups_size() &&
         std::ranges::all_of(a.task_groups(), [&](const schema::TaskGroup& group) {
           return model::find_group(b, group.name()) != nullptr;
         });
}

// Nothing if no group limits it.
std::optional<int64_t> least_max_parallel(const schema::Job& job) {
  std::optional<int64_t> least;
  for (const schema::TaskGroup& group : job.task_groups()) {
    const int64_t own = group.update().max_parallel();
    if (own > 0) least = std::min(own, least.value_or(own));
  }
  return least;
}

}  // namespace

DeviceTurns::DeviceTurns(EvalRun& run, const AllocSet& allocs) : run_(run), allocs_(allocs) {
  if (!run.fleet) return;

  run.snapshot.each_node({}, state::Order::kForward, [&](const state::NodeView& node) {
    const schema::Job* target = run.fleet->version(run.fleet->target(node));
    if (target != run.job) other_targets_.emplace(node.ordinal(), target);
    return true;
  });
  if (run.job->type() == "system") pace_changes_of_groups();
}

std::vector<const schema::Job*> DeviceTurns::versions() const {
  std::map<uint64_t, const schema::Job*> by_number{{run_.job->version(), run_.job}};
  for (const auto& [ordinal, job] : other_targets_) by_number.emplace(job->version(), job);

  std::vector<const schema::Job*> all;
  all.reserve(by_number.size());
  for (const auto& [number, job] : by_number) all.push_back(job);
  return all;
}

std::optional<uint32_t> DeviceTurns::ordinal_of(const JobAlloc& item) const {
  return run_.cluster.columns().ordinal(run_.view_of(*item.alloc).node_id());
}

const schema::Job& DeviceTurns::target_of(uint32_t ordinal) const {
  const auto found = other_targets_.find(ordinal);
  return found == other_targets_.end() ? *run_.job : *found->second;
}

const schema::Job& DeviceTurns::target_of(const JobAlloc& item) const {
  const std::optional<uint32_t> ordinal = other_targets_.empty() ? std::nullopt : ordinal_of(item);
  return ordinal ? target_of(*ordinal) : *run_.job;
}

bool DeviceTurns::keeps_its_groups(const JobAlloc& item) const {
  const std::optional<uint32_t> ordinal = keeping_groups_.empty() ? std::nullopt : ordinal_of(item);
  return ordinal && keeps_its_groups(*ordinal);
}

bool DeviceTurns::goes_back(const JobAlloc& item) const {
  if (!run_.fleet || item.job == nullptr) return false;

  const schema::DeviceRecord& record = run_.fleet->record(run_.view_of(*item.alloc).node_id());
  return record.has_failure() && record.failure().version() == item.job->version() &&
         target_of(item).version() != item.job->version();
}

bool DeviceTurns::is_unjudged(const JobAlloc& item) const {
  return run_.fleet && run_.fleet->is_unjudged(run_.view_of(*item.alloc)) && ordinal_of(item);
}

bool DeviceTurns::is_on_broken_device(const JobAlloc& item) const {
  return run_.fleet && run_.fleet->is_broken(run_.view_of(*item.alloc).node_id());
}

// A bad version may be why a device is offline. So such a device keeps its turn until the version works somewhere.
int64_t DeviceTurns::trying(const schema::Job& version, std::string_view group) const {
  const bool works_somewhere = run_.fleet->tally(version.version()).healthy > 0;
  return std::ranges::count_if(allocs_, [&](const JobAlloc& item) {
    const state::AllocView& view = run_.view_of(*item.alloc);
    if (view.job().version() != version.version() || (!group.empty() && view.task_group() != group)) return false;
    if (!fleets::awaits_verdict(view) || is_on_broken_device(item)) return false;

    const auto node = run_.snapshot.node(view.node_id());
    return node && node->eligible() && (node->status() == state::NodeStatus::kReady || !works_somewhere);
  });
}

void DeviceTurns::pace_changes_of_groups() {
  std::map<const schema::Job*, int64_t> turns;  // that are left; looked up only
  std::set<uint32_t> seen;
  for (const JobAlloc& item : allocs_) {
    const std::optional<uint32_t> ordinal = ordinal_of(item);
    if (!ordinal || item.job == nullptr || model::terminal(*item.alloc) || goes_back(item)) continue;
    if (item.job->create_index() != run_.job->create_index()) continue;

    const schema::Job& target = target_of(*ordinal);
    if (item.job->version() == target.version() || have_same_groups(*item.job, target)) continue;
    const std::optional<int64_t> limit = least_max_parallel(target);
    if (!limit || !seen.insert(*ordinal).second) continue;

    const auto is_of_target = [&](const state::AllocView& other) {
      return !other.terminal() && other.job().version() == target.version();
    };
    if (std::ranges::any_of(run_.fleet->allocs().at(run_.view_of(*item.alloc).node_id()), is_of_target)) continue;

    const auto [left, is_first] = turns.try_emplace(&target);
    if (is_first && !run_.fleet->is_held_up(target.version())) left->second = *limit - trying(target, "");

    const bool is_online = run_.snapshot.node(*ordinal)->placeable();
    if (is_online && left->second-- > 0) continue;
    keeping_groups_.insert(*ordinal);
    if (is_online) waited_for_.insert(&target);
  }
}

}  // namespace steppe::scheduler
