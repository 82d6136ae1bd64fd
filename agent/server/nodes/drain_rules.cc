#include "agent/server/nodes/drain_rules.h"

#include <algorithm>
#include <format>
#include <map>
#include <set>

#include "agent/model/advice/command_line.h"
#include "agent/model/group_data.h"
#include "agent/model/schedule/pause.h"
#include "agent/model/update_kind.h"
#include "agent/scheduler/leaving/leaving.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/job.pb.h"
#include "agent/schema/node.pb.h"
#include "agent/schema/rollout.pb.h"
#include "agent/state/job_key.h"
#include "agent/state/row_facts.h"
#include "agent/state/tables/tables.h"
#include "agent/volumes/access.h"
#include "agent/volumes/node_data.h"
#include "agent/volumes/offers.h"
#include "agent/volumes/rows.h"

namespace steppe::server {

using state::AllocView;
using state::JobType;

namespace {

// What an alloc of a service is to its group while a drain goes on. Those that must go leave in this order.
enum class DrainWorth : uint8_t {
  kStarting,        // does not run: nothing is lost with it
  kBadReplacement,  // came for one that was moved, and is unhealthy: moving more would spread that
  kUnheard,         // may be at work, or gone with its node
  kUndecided,       // may be at work, but its health is not known yet
  kUnhealthy,       // was so by no drain's doing: waiting does not help, so it counts
  kHealthy,
};

bool counts_for_drain(DrainWorth worth) { return worth >= DrainWorth::kUnhealthy; }

bool node_is_silent(const state::Snapshot& snapshot, const NodeId& id) {
  const auto node = snapshot.node(id);
  return !node || node->status() == state::NodeStatus::kDown || node->status() == state::NodeStatus::kDisconnected;
}

// Its allocations look healthy until the machine has gone down and been missed.
bool is_told_to_reboot(const state::Snapshot& snapshot, const NodeId& id) {
  return snapshot.item_index(tables::kLeases) != 0 &&
         tables::kLeases.find_or_new(snapshot, id.text()).row.order() == "reboot";
}

// A silent node never says that what it was told to stop has stopped.
bool left_the_node(const state::Snapshot& snapshot, const AllocView& alloc) {
  return alloc.client_terminal() || (alloc.terminal() && node_is_silent(snapshot, alloc.node_id()));
}

// The alloc that copies this one's ephemeral disk, as long as it has not begun to run.
std::optional<AllocView> disk_heir(const state::Snapshot& snapshot, const AllocView& alloc) {
  if (!alloc.migrate() || node_is_silent(snapshot, alloc.node_id())) return std::nullopt;
  auto next = volumes::find_alloc(snapshot, alloc.decode(state::WithJob::kNo).next_allocation());
  while (next && next->terminal() && !model::has_held_disk(next->decode(state::WithJob::kNo)))
    next = volumes::find_alloc(snapshot, next->decode(state::WithJob::kNo).next_allocation());
  if (!next || next->terminal() || next->client_status() != state::ClientStatus::kPending) return std::nullopt;
  const schema::Allocation heir = next->decode(state::WithJob::kYes);
  const schema::TaskGroup* group = model::find_group(heir.job(), heir.task_group());
  // Tasks have states once the disk is there: one that waits for its restart is pending, too.
  return group != nullptr && group->ephemeral_disk().migrate() && heir.task_states().empty() ? next : std::nullopt;
}

// One group of a service job, over all nodes.
struct DrainedGroup {
  struct Member {
    AllocView alloc;
    DrainWorth worth;
  };
  int64_t count = 0, max_parallel = 1;
  int64_t counted = 0;          // members that count
  std::vector<Member> members;  // neither over nor on their way out; by worth

  int64_t floor() const { return count - max_parallel; }
};

DrainWorth drain_worth(const state::Snapshot& snapshot, const AllocView& alloc, const std::vector<AllocView>& all,
                       std::span<const NodeId> unheard) {
  if (alloc.client_status() == state::ClientStatus::kPending) return DrainWorth::kStarting;
  if (alloc.client_status() != state::ClientStatus::kRunning || node_is_silent(snapshot, alloc.node_id()))
    return DrainWorth::kUndecided;
  if (is_told_to_reboot(snapshot, alloc.node_id())) return DrainWorth::kUndecided;
  if (std::ranges::binary_search(unheard, alloc.node_id())) return DrainWorth::kUnheard;
  if (!alloc.healthy()) {
    // A node that judges by the migrate block says so with an empty status. Where nobody judges, running is healthy.
    const bool judged = !alloc.deployment_id().nil() || state::has_deployment_status(alloc);
    if (!judged) return DrainWorth::kHealthy;
    // A paused one gets no verdict before its hours, and serves nobody meanwhile.
    return model::has_paused_task(alloc.decode(state::WithJob::kNo)) ? DrainWorth::kHealthy : DrainWorth::kUndecided;
  }
  if (*alloc.healthy()) return DrainWorth::kHealthy;
  const bool replaces = std::ranges::any_of(all, [&](const AllocView& other) {
    return other.migrate() && other.create_index() < alloc.create_index() &&
           other.job().version() == alloc.job().version() && other.name() == alloc.name();
  });
  return replaces ? DrainWorth::kBadReplacement : DrainWorth::kUnhealthy;
}

// The group of `one`. `leaving`: marked in this look, which the snapshot does not know yet.
DrainedGroup look_at_drained_group(const state::Snapshot& snapshot, const AllocView& one,
                                   const std::set<AllocId>& leaving, std::span<const NodeId> unheard) {
  DrainedGroup out;
  if (const auto job = snapshot.job(one.ns(), one.job_id()); job && !job->stop()) {
    const schema::Job spec = job->decode();
    if (const schema::TaskGroup* group = model::find_group(spec, one.task_group())) {
      out.count = group->count();
      if (group->has_migrate()) out.max_parallel = group->migrate().max_parallel();
    }
  }
  const std::vector<AllocView> all = snapshot.allocs_by_job(one.ns(), one.job_id(), state::Incarnation::kCurrent);
  for (const AllocView& alloc : all) {
    if (alloc.task_group() != one.task_group() || alloc.terminal() || alloc.migrate()) continue;
    if (leaving.contains(alloc.id())) continue;
    out.members.push_back({alloc, drain_worth(snapshot, alloc, all, unheard)});
    out.counted += counts_for_drain(out.members.back().worth) ? 1 : 0;
  }
  std::ranges::stable_sort(out.members, {}, &DrainedGroup::Member::worth);
  return out;
}

using DrainGroupKey = std::pair<std::string, std::string>;  // job key, group
DrainGroupKey drain_group_key(const AllocView& alloc) {
  return {state::job_key(alloc.ns(), alloc.job_id()), std::string(alloc.task_group())};
}

class Planner {
 public:
  Planner(const state::Snapshot& snapshot, const DrainClock& clock, DrainDoubts doubts, MonoTime now)
      : snapshot_(snapshot), clock_(clock), doubts_(doubts), now_(now) {}

  DrainStep run() {
    for (const auto& [id, drain] : clock_.drains()) {
      if (const auto node = snapshot_.node(id); node && node->draining()) drain_node(*node, drain.due);
    }
    if (doubts_.of_all) groups_.clear();
    for (const auto& [key, one] : groups_) drain_group(one);
    return std::move(step_);
  }

 private:
  void mark(const AllocView& alloc) {
    if (!alloc.migrate() && leaving_.insert(alloc.id()).second) step_.migrate.push_back(alloc.id());
  }

  void drain_node(const state::NodeView& view, std::optional<MonoTime> due) {
    const schema::Node node = view.decode();
    const schema::DrainStrategy& strategy = node.drain_strategy();
    const bool forced = strategy.deadline() < 0 || (due && *due <= now_);
    if (!forced && due && (!step_.deadline || *due < *step_.deadline)) step_.deadline = due;
    if (!forced && volumes::has_data_to_move(snapshot_, node)) {
      const MonoTime again = now_ + std::chrono::seconds(1);  // The end of a move does not wake the drainer.
      step_.deadline = std::min(step_.deadline.value_or(again), again);
      return;
    }

    bool others_left = false, disks_left = false;
    std::vector<AllocView> system, plugins;
    const std::set<AllocId> staying = scheduler::staying_on(snapshot_, view.id());
    staying_.insert(staying.begin(), staying.end());
    for (const AllocView& alloc : snapshot_.allocs_by_node(view.id())) {
      if (left_the_node(snapshot_, alloc)) {
        disks_left = disks_left || (!forced && disk_heir(snapshot_, alloc));
      } else if (staying.contains(alloc.id()) ||
                 (alloc.job().type() == JobType::kSystem && strategy.ignore_system_jobs())) {
        continue;
      } else if (volumes::runs_plugin(snapshot_, alloc)) {
        plugins.push_back(alloc);
      } else if (alloc.job().type() == JobType::kSystem) {
        system.push_back(alloc);
      } else {
        others_left = true;
        if (forced) mark(alloc);
        else if (alloc.job().type() == JobType::kService && !alloc.migrate() && !alloc.terminal())
          groups_.try_emplace(drain_group_key(alloc), alloc);
      }
    }
    if (!forced) paced_.insert(view.id());
    if (forced || !others_left) {
      for (const AllocView& alloc : system) mark(alloc);
    }
    // CSI plugins unmount what the others had. After the deadline they do not stay for a claim whose release has failed.
    const auto holds = [&](const schema::CSIClaim& claim) {
      return volumes::alloc_ended(snapshot_, claim.alloc_id()) && (!forced || claim.waiting().empty());
    };
    if (!plugins.empty() && !others_left && system.empty() &&
        std::ranges::none_of(volumes::claims_on_node(snapshot_, view.id().text()), holds)) {
      for (const AllocView& alloc : plugins) mark(alloc);
    }
    if (!others_left && !disks_left && system.empty() && plugins.empty()) step_.done.push_back(view.id());
  }

  void hand_over(const DrainedGroup& group, const AllocView& alloc) {
    const auto takes_over = [&](const DrainedGroup::Member& other) {
      return other.worth == DrainWorth::kHealthy && !clock_.drains().contains(other.alloc.node_id());
    };
    if (std::ranges::any_of(group.members, takes_over)) return mark(alloc);

    // A drain's evaluation since then has placed the replacement, or waits for room for it.
    const uint64_t since = std::max(snapshot_.node(alloc.node_id())->modify_index(), alloc.modify_index());
    const auto has_seen_it = [&](const state::EvalView& eval) {
      return eval.create_index() > since && eval.decode().triggered_by() == "node-drain";
    };
    if (std::ranges::none_of(snapshot_.evals_by_job(alloc.ns(), alloc.job_id()), has_seen_it))
      step_.hand_over.push_back(alloc.id());
  }

  void drain_group(const AllocView& one) {
    const DrainedGroup group = look_at_drained_group(snapshot_, one, leaving_, doubts_.unheard);
    int64_t spare = group.counted - group.floor();
    for (const auto& [alloc, worth] : group.members) {
      if (!paced_.contains(alloc.node_id()) || staying_.contains(alloc.id())) continue;
      if (group.count == 1 && scheduler::hands_over(snapshot_, alloc)) {
        hand_over(group, alloc);
      } else if (group.count == 1 && scheduler::awaits_new_home(snapshot_, alloc)) {
        continue;
      } else if (counts_for_drain(worth)) {
        if (spare-- > 0) mark(alloc);
      } else if (worth < DrainWorth::kUnheard || spare >= 0) {
        mark(alloc);
      }
    }
  }

  const state::Snapshot& snapshot_;
  const DrainClock& clock_;
  DrainDoubts doubts_;
  MonoTime now_;
  DrainStep step_;
  std::set<AllocId> leaving_, staying_;
  std::set<NodeId> paced_;  // draining, and before their deadline
  std::map<DrainGroupKey, AllocView> groups_;  // with any of their allocs on those
};

std::string alloc_and_place(const state::Snapshot& snapshot, const AllocView& alloc) {
  const auto node = snapshot.node(alloc.node_id());
  return std::format("{} ({}) on {}", alloc.name(), alloc.id().short_text(), node ? node->name() : "a purged node");
}

std::string why_group_holds(const state::Snapshot& snapshot, const DrainedGroup& group) {
  if (group.max_parallel <= 0) return "migrate.max_parallel is 0: it stays until the deadline";
  if (group.counted > group.floor()) return "it is next";
  std::string out = std::format("{} of {} are healthy and {} must stay so", group.counted, group.count, group.floor());
  for (const auto& [alloc, worth] : group.members) {
    if (counts_for_drain(worth)) break;
    const std::string_view how = worth == DrainWorth::kStarting         ? "does not run yet"
                                 : worth == DrainWorth::kBadReplacement ? "is unhealthy (`alloc stop` tries another)"
                                 : worth == DrainWorth::kUnheard        ? "may be gone: its node is silent"
                                                                        : "is not healthy yet";
    return std::format("{}: {} {}", out, alloc_and_place(snapshot, alloc), how);
  }
  const int64_t missing = group.count - std::ssize(group.members);
  return std::format("{}: {} {} not placed (`job status` says why)", out, missing, missing == 1 ? "is" : "are");
}

// For an allocation with a dynamic host volume, whose replacement has no data on another node. Else empty.
std::string volume_move_hint(const schema::Node& node, const AllocView& alloc) {
  if (node.host_volumes().empty()) return {};
  const schema::Job job = alloc.job().decode();
  const schema::TaskGroup* group = model::find_group(job, alloc.task_group());

  std::set<std::string> names;
  for (const auto& [key, offered] : node.host_volumes()) {
    const std::string name = volumes::name_in_key(key);
    if (group == nullptr || offered.id().empty() || volumes::find_own_offer(node, alloc.ns(), name) != &offered)
      continue;
    if (!volumes::requests_for(*group, alloc.name(), volumes::Type::kHost, name).empty()) names.insert(name);
  }
  if (names.empty()) return {};
  return "; its volume stays on this node until " +
         CommandLine("volume move").in(alloc.ns()).operand(*names.begin()).placeholder("NODE").quoted();
}

}  // namespace

bool DrainClock::look(const state::Snapshot& snapshot, const NodeId& id, MonoTime now) {
  const auto node = snapshot.node(id);
  if (!node || !node->draining()) return drains_.erase(id) != 0;
  const schema::DrainStrategy strategy = node->decode().drain_strategy();
  const auto [at, first] = drains_.try_emplace(id);
  Drain& drain = at->second;
  if (!first && drain.force_deadline == strategy.force_deadline()) return true;
  drain.force_deadline = strategy.force_deadline();
  drain.due = strategy.force_deadline() > 0 ? std::optional(now + Duration(strategy.deadline())) : std::nullopt;
  return true;
}

void DrainClock::look_at_all(const state::Snapshot& snapshot, MonoTime now) {
  std::erase_if(drains_, [&](const auto& entry) {
    const auto node = snapshot.node(entry.first);
    return !node || !node->draining();
  });
  snapshot.each_node({}, state::Order::kForward, [&](const state::NodeView& node) {
    if (node.draining()) look(snapshot, node.id(), now);
    return true;
  });
}

DrainStep plan_drains(const state::Snapshot& snapshot, const DrainClock& clock, DrainDoubts doubts, MonoTime now) {
  return Planner(snapshot, clock, doubts, now).run();
}

std::vector<DrainWait> drain_waits(const state::Snapshot& snapshot, const NodeId& id, std::span<const NodeId> unheard) {
  std::vector<DrainWait> out;
  const auto node = snapshot.node(id);
  if (!node || !node->draining()) return out;
  const schema::Node whole = node->decode();
  const bool with_system = !whole.drain_strategy().ignore_system_jobs();
  const bool data_first = volumes::has_data_to_move(snapshot, whole);
  std::map<DrainGroupKey, std::string> reasons;
  const std::set<AllocId> staying = scheduler::staying_on(snapshot, id);
  for (const AllocView& alloc : snapshot.allocs_by_node(id)) {
    const JobType type = alloc.job().type();
    if (left_the_node(snapshot, alloc)) {
      if (const auto heir = disk_heir(snapshot, alloc))
        out.push_back({alloc, "its ephemeral disk is being copied by " + alloc_and_place(snapshot, *heir)});
    } else if (staying.contains(alloc.id()) || (type == JobType::kSystem && !with_system)) {
      continue;
    } else if (alloc.migrate() || alloc.terminal()) {
      out.push_back({alloc, "it is stopping"});
    } else if (data_first) {
      out.push_back({alloc, "the node's volumes move first"});
    } else if (volumes::runs_plugin(snapshot, alloc)) {
      out.push_back({alloc, "CSI plugins go last, once the node's volumes are unmounted"});
    } else if (type == JobType::kSystem) {
      out.push_back({alloc, "system jobs go last"});
    } else if (type != JobType::kService) {
      out.push_back({alloc, "a batch job may run to its end, or to the deadline"});
    } else if (scheduler::hands_over(snapshot, alloc)) {
      out.push_back({alloc, "it runs until its replacement on another node is healthy (`job status` shows that)"});
    } else if (scheduler::awaits_new_home(snapshot, alloc)) {
      out.push_back({alloc, "it runs until another node has its data (`job home list` shows its copy)"});
    } else {
      const auto [at, first] = reasons.try_emplace(drain_group_key(alloc));
      if (first) at->second = why_group_holds(snapshot, look_at_drained_group(snapshot, alloc, {}, unheard));
      out.push_back({alloc, at->second + volume_move_hint(whole, alloc)});
    }
  }
  return out;
}

}  // namespace steppe::server
