#include "agent/server/volumes/move_targets.h"

#include <algorithm>
#include <format>
#include <map>
#include <memory>
#include <set>

#include "agent/model/alloc_status.h"
#include "agent/model/groups/together.h"
#include "agent/model/node_class.h"
#include "agent/model/update_kind.h"
#include "agent/scheduler/feasibility.h"
#include "agent/schema/node.pb.h"
#include "agent/server/volumes/move_writes.h"
#include "agent/state/floor/node_floor.h"
#include "agent/state/tables/tables.h"
#include "agent/volumes/homes.h"
#include "agent/volumes/moves.h"
#include "agent/volumes/rows.h"

namespace steppe::server {
namespace {

struct MovingInstance {
  std::shared_ptr<const schema::Job> job;
  std::string group;

  scheduler::GroupAsk ask() const { return {*job, *model::find_group(*job, group)}; }
};
using MovingInstances = std::map<std::string, MovingInstance>;  // The key is that of the home.

void add_instance(const state::Snapshot& snapshot, const schema::Home& home, MovingInstances& instances) {
  const auto job = snapshot.job(home.namespace_(), home.job_id());
  if (!job) return;
  const auto spec = std::make_shared<const schema::Job>(job->decode());
  if (model::find_group(*spec, home.task_group()) == nullptr) return;
  instances.emplace(volumes::home_key(home), MovingInstance{spec, home.task_group()});
  if (!model::stays_together(*spec)) return;

  for (const schema::TaskGroup& group : spec->task_groups()) {
    for (uint64_t index = 0; index < model::count_per_instance(*spec, group); ++index) {
      const std::string name = model::alloc_name(spec->id(), group.name(), index);
      instances.emplace(volumes::key_of({spec->namespace_(), spec->id(), name}), MovingInstance{spec, group.name()});
    }
  }
}

// Returns the instances that other moves are taking to each node.
std::map<std::string, MovingInstances> instances_on_their_way(const state::Snapshot& snapshot) {
  std::map<std::string, MovingInstances> by_node;
  for (const auto& move : tables::kVolumeMoves.list(snapshot)) {
    if (move.status() != volumes::kMoveRunning) continue;
    for (const schema::Home& home : volumes::homes_on(snapshot, move.source_node_id())) {
      const auto is_it = [&](const schema::HomeData& data) { return volumes::is_moved_data(move, home, data); };
      if (std::ranges::any_of(home.copies(0).data(), is_it))
        add_instance(snapshot, home, by_node[move.target_node_id()]);
    }
  }
  return by_node;
}

void judge_room(const state::Snapshot& snapshot, const state::NodeView& node, const MovingInstances& instances,
                MoveTarget& target) {
  const uint32_t chunk = node.ordinal() / state::kChunkRows, row = node.ordinal() % state::kChunkRows;
  const state::NodeColumns columns = snapshot.node_columns();
  const state::NodeFacts& has = columns.facts(chunk);
  const state::NodeUsage& used = columns.usage(chunk);
  int64_t cpu = has.cpu_total[row] - has.cpu_reserved[row] - used.cpu[row];
  int64_t cores = has.cores_total[row] - used.cores[row];
  target.spare_memory_mb = has.memory_total[row] - has.memory_reserved[row] - used.memory[row];

  for (const auto& [key, instance] : instances) {
    if (instance.job->stop()) continue;
    const scheduler::GroupAsk ask = instance.ask();
    cpu -= ask.cpu_mhz;
    cores -= ask.cores;
    target.spare_memory_mb -= ask.memory_mb;
  }
  if (std::min({cpu, cores, target.spare_memory_mb}) < 0)
    target.refusal = "it lacks the CPU or memory for the volume's jobs";
}

std::string clash_with_neighbours(const state::Snapshot& snapshot, const NodeId& node, const scheduler::GroupAsk& ask) {
  for (const state::AllocView& other : snapshot.allocs_by_node(node)) {
    if (other.terminal()) continue;
    const bool same_job = other.ns() == ask.job->namespace_() && other.job_id() == ask.job->id();
    if (same_job && (ask.distinct_hosts.job || (ask.distinct_hosts.group && other.task_group() == ask.group->name())))
      return "distinct_hosts";
    if (ask.network == nullptr || ask.network->reserved_ports().empty()) continue;

    const schema::AllocatedResources held = other.decode_resources();
    for (const auto& port : held.shared().ports()) {
      const auto is_it = [&](const auto& wanted) { return wanted.value() == port.value(); };
      if (std::ranges::any_of(ask.network->reserved_ports(), is_it))
        return std::format("port {} is taken", port.value());
    }
  }
  return {};
}

std::string clash_with_data(const state::Snapshot& snapshot, const schema::Node& node,
                            const volumes::VolumeGroup& group) {
  for (const schema::Home& home : group.homes) {
    for (const schema::HomeData& data : home.copies(0).data()) {
      if (!data.moved_to().empty() && data.moved_to() != node.id())
        return std::format("volume {} of the same job has moved to another node", data.name());
    }
  }

  for (const schema::VolumeMove& volume : group.volumes) {
    if (!volume.named() || move_that_retired(snapshot, volume, node.id())) continue;

    // The owner may just have deleted an outdated copy. If not, the node refuses the move.
    const auto has_namesake = [&](const schema::Home& home) {
      return home.copies(0).node_id() == node.id() && std::ranges::any_of(home.copies(0).data(), [&](const auto& data) {
               return volumes::is_moved_data(volume, home, data);
             });
    };
    if (volumes::has_unusable_copy(node, volume) ||
        std::ranges::any_of(volumes::homes_on(snapshot, node.id()), has_namesake))
      return std::format("it has a {} {} already", volumes::moved_kind(volume), volume.name());
  }
  return {};
}

std::string clash_with_jobs(const state::Snapshot& snapshot, const volumes::VolumeGroup& group,
                            const std::string& node_id) {
  if (const Result<> current = state::check_floor(snapshot, node_id); !current.ok()) return current.error().message();

  const auto view = volumes::find_node(snapshot, node_id);
  schema::Node node = view->decode();
  if (node.attributes().contains(std::string(model::kDiskTroubleAttribute))) return "its disk is failing";
  for (const schema::VolumeMove& volume : group.volumes) {
    if (!volume.named()) (*node.mutable_host_volumes())[volume.name()].set_name(volume.name());
  }

  MovingInstances instances;
  for (const schema::Home& home : group.homes) add_instance(snapshot, home, instances);
  model::ConstraintChecker checker;
  for (const auto& [key, instance] : instances) {
    const scheduler::GroupAsk ask = instance.ask();
    std::string why = scheduler::check_node(checker, ask, node).reason;
    if (!scheduler::job_admits(*instance.job, view->datacenter(), view->pool()))
      why = "it is in another datacenter or pool";
    if (why.empty() && !instance.job->stop()) why = clash_with_neighbours(snapshot, view->id(), ask);
    if (!why.empty()) return std::format("job {} cannot run there: {}", instance.job->id(), why);
  }
  return {};
}

}  // namespace

bool node_is_up(const state::Snapshot& snapshot, std::string_view node_id) {
  const auto node = volumes::find_node(snapshot, node_id);
  return node && (node->status() == state::NodeStatus::kReady || node->status() == state::NodeStatus::kInitializing);
}

std::string target_refusal(const state::Snapshot& snapshot, const volumes::VolumeGroup& group,
                           const std::string& node_id) {
  const std::string why = clash_with_data(snapshot, volumes::find_node(snapshot, node_id)->decode(), group);
  return why.empty() ? clash_with_jobs(snapshot, group, node_id) : why;
}

std::string refusal_without_stopped_jobs(const state::Snapshot& snapshot, volumes::VolumeGroup group,
                                         const std::string& node_id) {
  const std::string why = clash_with_data(snapshot, volumes::find_node(snapshot, node_id)->decode(), group);
  std::erase_if(group.homes, [&](const schema::Home& home) { return !is_to_run(snapshot, home); });
  return why.empty() ? clash_with_jobs(snapshot, group, node_id) : why;
}

std::string why_jobs_cannot_follow(const state::Snapshot& snapshot, volumes::VolumeGroup group,
                                   const std::string& node_id) {
  std::erase_if(group.homes, [&](const schema::Home& home) { return !is_to_run(snapshot, home); });
  if (group.homes.empty() || !volumes::find_node(snapshot, node_id)) return {};

  const std::vector<MoveTarget> targets = move_targets(snapshot, group);
  const auto target = std::ranges::find(targets, node_id, &MoveTarget::node_id);
  if (target == targets.end()) return "it is not ready and eligible";
  return target->refusal.empty() ? clash_with_jobs(snapshot, group, node_id) : target->refusal;
}

bool is_to_run(const state::Snapshot& snapshot, const schema::Home& home) {
  const auto view = snapshot.job(home.namespace_(), home.job_id());
  if (!view || view->stop()) return false;

  const schema::Job job = view->decode();
  const schema::TaskGroup* group = model::find_group(job, home.task_group());
  for (uint64_t index = 0; group != nullptr && std::cmp_less(index, group->count()); ++index) {
    if (model::alloc_name(job.id(), group->name(), index) == home.name()) return true;
  }
  return false;
}

std::vector<MoveTarget> move_targets(const state::Snapshot& snapshot, const volumes::VolumeGroup& group) {
  MovingInstances own;
  for (const schema::Home& home : group.homes) add_instance(snapshot, home, own);
  auto coming = instances_on_their_way(snapshot);
  for (auto& [node_id, instances] : coming) instances.insert(own.begin(), own.end());

  std::vector<MoveTarget> targets;
  snapshot.each_node({}, state::Order::kForward, [&](const state::NodeView& node) {
    if (!node.eligible() || node.draining() || !node_is_up(snapshot, node.id().text())) return true;
    MoveTarget& target = targets.emplace_back(node.id().text());
    judge_room(snapshot, node, coming.contains(target.node_id) ? coming.at(target.node_id) : own, target);
    return true;
  });

  std::ranges::stable_sort(targets, std::greater(), &MoveTarget::spare_memory_mb);
  return targets;
}

}  // namespace steppe::server
