// Moves other work away from the only node on which an instance can run.
#include <algorithm>
#include <deque>

#include "agent/model/group_data.h"
#include "agent/model/groups/together.h"
#include "agent/model/update_kind.h"
#include "agent/scheduler/eval_run.h"
#include "agent/scheduler/home_rule.h"

namespace steppe::scheduler {
namespace {

// Each candidate costs a table of all nodes.
constexpr size_t kMaxMovableCandidates = 64;

// Tries out where allocations would go if they left one node. Each takes its room from those after it.
class TrialMoves {
 public:
  TrialMoves(EvalRun& run, const std::string& from_node) : run_(run), from_node_(from_node), rng_(run.seed) {}

  bool place(const state::AllocView& alloc) {
    const auto view = run_.snapshot.job(alloc.ns(), alloc.job_id());
    if (!view || view->stop()) return false;
    const schema::Job job = view->decode();
    const schema::TaskGroup* group = model::find_group(job, alloc.task_group());
    if (group == nullptr || model::stays_together(job) || !has_no_local_data(job, *group)) return false;

    const std::string name = alloc.name();
    HomeRule rule = home_rule(run_.snapshot, run_.checker, job, *group, name);
    rule.outdated.push_back(from_node_);
    if (rule.binding) return false;

    const GroupAsk ask(job, *group);
    GroupTable table(proposed_, run_.checker, ask, run_.rules, members_beside(alloc), run_.seed);
    std::optional<Chosen> chosen = table.select({.alloc_name = name, .home = &rule}, rng_);
    if (!chosen) return false;

    schema::Allocation& placed = placed_.emplace_back();
    *placed.mutable_allocated_resources() = std::move(chosen->resources);
    proposed_.place(chosen->ordinal, placed, chosen->takes);
    moved_.emplace_back(alloc, chosen->ordinal);
    return true;
  }

 private:
  std::vector<JobMember> members_beside(const state::AllocView& alloc) const {
    std::vector<JobMember> members;
    for (const auto& other : run_.snapshot.allocs_by_job(alloc.ns(), alloc.job_id(), state::Incarnation::kCurrent)) {
      const auto ordinal = run_.cluster.columns().ordinal(other.node_id());
      if (ordinal && !other.terminal() && other.id() != alloc.id())
        members.push_back({*ordinal, std::string(other.task_group())});
    }
    for (const auto& [other, ordinal] : moved_) {
      if (other.ns() == alloc.ns() && other.job_id() == alloc.job_id())
        members.push_back({ordinal, std::string(other.task_group())});
    }
    return members;
  }

  EvalRun& run_;
  const std::string from_node_;
  SeededRng rng_;
  std::deque<schema::Allocation> placed_;
  Proposed proposed_{run_.cluster};
  std::vector<std::pair<state::AllocView, uint32_t>> moved_;
};

}  // namespace

bool has_no_local_data(const schema::Job& job, const schema::TaskGroup& group) {
  const auto ties = [&](const model::GroupData& data) { return data.writable && model::is_lasting(job, group, data); };
  const auto is_csi = [](const auto& entry) { return entry.second.type() == "csi"; };
  return std::ranges::none_of(model::group_data(group), ties) && std::ranges::none_of(group.volumes(), is_csi);
}

std::optional<Chosen> make_room_at_home(EvalRun& run, GroupTable& table, GroupTable::Request request) {
  if (!request.preferred || !table.knows(*request.preferred)) return std::nullopt;
  const std::string& node_id = request.home->node_id;

  std::set<AllocId> movable;
  size_t tried = 0;
  for (const state::AllocView& alloc : run.proposed.live(*request.preferred)) {
    const bool own = alloc.ns() == run.job->namespace_() && alloc.job_id() == run.job->id();
    if (own || alloc.terminal() || alloc.job().type() != state::JobType::kService) continue;
    if (alloc.job().priority() > run.job->priority() || ++tried > kMaxMovableCandidates) continue;
    if (TrialMoves(run, node_id).place(alloc)) movable.insert(alloc.id());
  }

  // An allocation that does not fit beside the other victims stays, and the choice is made again.
  request.movable = &movable;
  request.preempt_below.reset();
  while (!movable.empty()) {
    std::optional<Chosen> chosen = table.select_on(*request.preferred, request, run.rng);
    if (!chosen) break;

    TrialMoves moves(run, node_id);
    const auto stays = std::ranges::find_if(chosen->victims, [&](const auto& victim) { return !moves.place(victim); });
    if (stays == chosen->victims.end()) return chosen;
    movable.erase(stays->id());
  }
  return std::nullopt;
}

}  // namespace steppe::scheduler
