#include "agent/os/rollout/cluster_fleet.h"

#include <algorithm>
#include <format>
#include <set>

#include "agent/model/update_kind.h"
#include "agent/os/rollout/machines.h"
#include "agent/os/rollout/rows.h"
#include "agent/scheduler/leaving/leaving.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/job.pb.h"
#include "agent/schema/task_download.h"
#include "agent/server/nodes/node_holds.h"
#include "agent/server/services/alloc_health.h"
#include "agent/state/edge/edge_nodes.h"
#include "agent/state/floor/node_floor.h"
#include "agent/state/tables/tables.h"
#include "agent/volumes/homes.h"
#include "agent/volumes/sets/handover.h"
#include "init/base/text.h"

namespace steppe::rollout {
namespace {

using state::AllocView;
using state::ClientStatus;
using state::JobType;

constexpr size_t kJobsNamed = 3;
constexpr int kPingsUntilNoticed = 4;

NodeId node_id_of(const schema::RolloutNode& row) { return NodeId::parse(row.node_id()).value_or(NodeId()); }

int64_t max_parallel_of(const AllocView& alloc) {
  const schema::Job job = alloc.job().decode();
  const schema::TaskGroup* group = model::find_group(job, alloc.task_group());
  return group != nullptr && group->has_migrate() ? group->migrate().max_parallel() : 1;
}

bool lasts(const AllocView& alloc) {
  return alloc.job().type() == JobType::kService || alloc.job().type() == JobType::kSystem;
}

const char* after_change(const schema::RolloutNode& row) {
  return row.keeps_image() ? "with the new settings" : "on the new image";
}

// Of the first tries of the groups that the node had, wherever they run now.
uint64_t download_stamp_of(const state::Snapshot& snapshot, const schema::RolloutNode& row) {
  uint64_t stamp = 0;
  for (const schema::RolloutGroup& group : row.groups()) {
    for (const AllocView& view :
         snapshot.allocs_by_job(group.namespace_(), group.job_id(), state::Incarnation::kCurrent)) {
      if (view.terminal() || view.task_group() != group.group() || view.client_status() != ClientStatus::kPending)
        continue;

      const schema::Allocation alloc = view.decode(state::WithJob::kNo);
      if (alloc.reschedule_tracker().events().empty()) stamp += schema::download_stamp(alloc);
    }
  }
  return stamp;
}

}  // namespace

std::string check_job_id(const schema::Rollout& rollout, const schema::RolloutNode& node) {
  return std::format("{}/rollout-{}-{}", rollout.spec().check_job(), rollout.id().substr(0, 8), node.node_id());
}

// A machine says which server it is; until it has, its name does.
void ClusterFleet::look_at_seat(const std::string& name, Sight& sight) const {
  auto own = sight.report == nullptr ? seats_.end() : std::ranges::find(seats_, report_.server_id(), &Seat::server_id);
  if (own == seats_.end()) own = std::ranges::find(seats_, name, &Seat::name);
  if (own == seats_.end()) return;
  sight.seat = own->leads ? Sight::Seat::kLeader : Sight::Seat::kFollower;
  const auto voters = std::ranges::count_if(seats_, &Seat::votes);
  const auto others_well =
      std::ranges::count_if(seats_, [&](const Seat& one) { return &one != &*own && one.votes && one.well; });
  sight.spared = !own->votes || others_well >= std::min(voters / 2 + 1, voters - 1);
  sight.has_successor = voters > 2;
}

Sight ClusterFleet::look(const Member& member) {
  const auto node = snapshot_.node(node_id_of(member.row));
  if (member.row.diskless() && (!node || node->status() != state::NodeStatus::kReady)) {
    if (newest_.empty()) newest_ = newest_nodes(snapshot_);
    const auto newest = newest_.find(member.row.name());
    if (newest != newest_.end() && newest->second.status() == state::NodeStatus::kReady)
      return {.exists = true, .successor = newest->second.id().text()};
  }

  // The old node of a diskless machine may be collected before the new one registers.
  if (!node) return {.exists = member.row.diskless() && member.phase == Phase::kRebooting};
  if (!member.row.diskless() && replaced_.contains(snapshot_, *node)) return {};

  Sight sight{.exists = true, .ready = node->status() == state::NodeStatus::kReady, .draining = node->draining()};
  if (tables::kMachines.read(snapshot_, member.row.node_id(), report_)) sight.report = &report_;
  look_at_seat(member.row.name(), sight);
  sight.edge = sight.seat == Sight::Seat::kNone && state::is_edge(*node);
  if (sight.edge)
    sight.notice =
        kPingsUntilNoticed * std::min<Duration>(state::edge_settings(*node).ping_interval, std::chrono::days(1));
  if (member.phase == Phase::kPending || member.phase == Phase::kDone) return sight;
  sight.held = server::holding_rollout(snapshot_, node->id()) == rollout_.id();
  const std::set<AllocId> staying = scheduler::staying_on(snapshot_, node->id());
  const auto is_settled = [&](const AllocView& one) { return one.client_terminal() || staying.contains(one.id()); };
  sight.empty = !node->eligible() && std::ranges::all_of(snapshot_.allocs_by_node(node->id()), is_settled);
  return sight;
}

bool ClusterFleet::serves_well(const AllocView& alloc) const {
  return server::health_obstacle(snapshot_, alloc, server::Disruption::kRollout).empty();
}

int64_t ClusterFleet::healthy_of(const schema::RolloutGroup& group) const {
  const auto allocs = snapshot_.allocs_by_job(group.namespace_(), group.job_id(), state::Incarnation::kCurrent);
  return std::ranges::count_if(
      allocs, [&](const AllocView& one) { return one.task_group() == group.group() && serves_well(one); });
}

void ClusterFleet::before_drain(schema::RolloutNode& row) {
  row.clear_groups();
  std::set<std::array<std::string_view, 3>> groups;
  for (const AllocView& alloc : snapshot_.allocs_by_node(node_id_of(row))) {
    if (lasts(alloc) && serves_well(alloc)) groups.insert({alloc.ns(), alloc.job_id(), alloc.task_group()});
  }
  for (const auto& [space, job_id, name] : groups) {
    schema::RolloutGroup& group = *row.add_groups();
    group.set_namespace_(std::string(space));
    group.set_job_id(std::string(job_id));
    group.set_group(std::string(name));
    group.set_healthy(healthy_of(group));
  }
}

std::string ClusterFleet::drain_waits_for(const Member& member) {
  std::set<std::string> jobs;
  const std::set<AllocId> staying = scheduler::staying_on(snapshot_, node_id_of(member.row));
  for (const AllocView& alloc : snapshot_.allocs_by_node(node_id_of(member.row))) {
    if (!alloc.client_terminal() && !staying.contains(alloc.id())) jobs.emplace(alloc.job_id());
  }
  if (jobs.empty()) return "waits for the drain to end";
  const size_t named = std::min(jobs.size(), kJobsNamed);
  const std::string more = jobs.size() > named ? std::format(" and {} more", jobs.size() - named) : "";
  return "waits for " + join({jobs.begin(), std::next(jobs.begin(), static_cast<ptrdiff_t>(named))}, ", ") + more;
}

std::string ClusterFleet::why_drain_cannot_end(const Member& member) {
  for (const AllocView& alloc : snapshot_.allocs_by_node(node_id_of(member.row))) {
    if (member.row.diskless() && !alloc.terminal() && volumes::is_at_home(snapshot_, alloc) &&
        !volumes::can_hand_over(snapshot_, volumes::data_set(snapshot_, alloc)))
      return std::format("{} has its data in this machine's memory, so only a rollout with drain_force may reboot it",
                         alloc.name());
    if (alloc.terminal() || alloc.job().type() != JobType::kService || max_parallel_of(alloc) > 0) continue;
    return std::format("{} has migrate.max_parallel = 0, so only a rollout with drain_force may stop it", alloc.name());
  }
  return {};
}

bool ClusterFleet::is_out(const Member& member, const AllocView& other, const Absent& absent) const {
  if (absent.restarting.contains(other.node_id().text()) || absent.draining.contains(other.node_id().text()))
    return true;
  if (other.client_status() == ClientStatus::kUnknown && state::is_on_edge(snapshot_, other)) return false;

  // The drainer may stop it at any time.
  const auto node = snapshot_.node(other.node_id());
  if (node && node->draining() && !scheduler::staying_on(snapshot_, node->id()).contains(other.id())) return true;

  // Waiting does not help one that was found unhealthy, nor one that fails on the image that this node is leaving.
  if (rollout_.spec().ignore_job_health() || member.row.going_back() || !other.healthy().value_or(true)) return false;

  // What a drain has moved is judged by `migrate`, and may be running for seconds only.
  const bool awaits_verdict = !other.healthy() && other.create_index() > rollout_.create_index();
  return awaits_verdict || !serves_well(other);
}

// A node may always go when the group's other instances are well, even with more than max_parallel of them on it.
// The drainer keeps the limit among drains, so a drain waits only for reboots.
std::string ClusterFleet::limit_waits_for(const Member& member, const Absent& absent) {
  const NodeId node = node_id_of(member.row);
  const bool is_for_drain = member.phase == Phase::kDraining;
  if (is_for_drain && absent.restarting.empty()) return {};

  for (const AllocView& own : snapshot_.allocs_by_node(node)) {
    if (own.job().type() != JobType::kService || !serves_well(own)) continue;

    int64_t here = 0, out = 0, restarting = 0;
    for (const AllocView& other : snapshot_.allocs_by_job(own.ns(), own.job_id(), state::Incarnation::kCurrent)) {
      if (other.terminal() || other.task_group() != own.task_group()) continue;
      if (other.node_id() == node) ++here;
      else if (is_out(member, other, absent)) ++out;
      if (absent.restarting.contains(other.node_id().text())) ++restarting;
    }
    if ((is_for_drain ? restarting : out) > 0 && out + here > max_parallel_of(own))
      return std::format("waits for the other instances of {}.{} to be healthy", own.job_id(), own.task_group());
  }
  return {};
}

Gates ClusterFleet::stayers(const schema::RolloutNode& row, const std::vector<AllocView>& here) const {
  for (const schema::RolloutGroup& group : row.groups()) {
    const auto is_unwell = [&](const AllocView& alloc) {
      return alloc.ns() == group.namespace_() && alloc.job_id() == group.job_id() &&
             alloc.task_group() == group.group() && alloc.job().type() == JobType::kService && !serves_well(alloc) &&
             alloc.desired_status() == state::DesiredStatus::kRun && alloc.create_index() <= row.soak_index() &&
             alloc.modify_time() >= row.start_time();
    };
    const auto unwell = std::ranges::find_if(here, is_unwell);
    if (unwell == here.end()) continue;
    // The count of healthy instances says nothing where nodes come and go.
    if (!state::is_on_edge(snapshot_, *unwell) && healthy_of(group) >= group.healthy()) continue;

    const bool failed = unwell->client_status() == ClientStatus::kFailed;
    return {failed ? Gates::Kind::kFailed : Gates::Kind::kWaitForNode,
            std::format("{} ({}) {} {}", unwell->name(), unwell->id().short_text(),
                        failed ? "failed" : "is not healthy", after_change(row))};
  }
  return {};
}

Gates ClusterFleet::system_jobs(const schema::RolloutNode& row, const std::vector<AllocView>& here) const {
  for (const schema::RolloutGroup& group : row.groups()) {
    const auto job = snapshot_.job(group.namespace_(), group.job_id());
    if (!job || job->stop() || job->type() != JobType::kSystem) continue;
    const auto runs = [&](const AllocView& alloc) {
      return alloc.ns() == group.namespace_() && alloc.job_id() == group.job_id() && serves_well(alloc);
    };
    if (std::ranges::none_of(here, runs)) {
      return {Gates::Kind::kWaitForNode, std::format("system job {} does not run on it", group.job_id())};
    }
  }
  return {};
}

Gates ClusterFleet::newcomers(const schema::RolloutNode& row, const std::vector<AllocView>& here) const {
  for (const AllocView& alloc : here) {
    if (alloc.create_index() <= row.soak_index() || !lasts(alloc)) continue;
    if (alloc.job().type() == JobType::kSystem && rollout_.spec().ignore_system_jobs()) continue;
    const bool unhealthy = !alloc.terminal() && !alloc.healthy().value_or(true);
    if (alloc.client_status() != ClientStatus::kFailed && !unhealthy) continue;
    if (const auto deployment = snapshot_.deployment(alloc.deployment_id());
        deployment && deployment->modify_index() > row.soak_index()) {
      continue;
    }
    if (!alloc.decode(state::WithJob::kNo).reschedule_tracker().events().empty()) continue;
    return {Gates::Kind::kFailed, std::format("{} ({}) {} {}", alloc.name(), alloc.id().short_text(),
                                              unhealthy ? "is unhealthy" : "failed", after_change(row))};
  }
  return {};
}

Gates ClusterFleet::check_job(const schema::RolloutNode& row) const {
  const schema::RolloutSpec& spec = rollout_.spec();
  if (spec.check_job().empty()) return {};
  const std::string id = check_job_id(rollout_, row);
  const auto job = snapshot_.job(spec.check_namespace(), id);
  if (!job && !snapshot_.job(spec.check_namespace(), spec.check_job())) {
    return {Gates::Kind::kWaitForJobs, std::format("the check job {} is gone", spec.check_job())};
  }
  if (!job) return {Gates::Kind::kWaitForCheck, "its check job has not run"};
  const auto allocs = snapshot_.allocs_by_job(spec.check_namespace(), id, state::Incarnation::kCurrent);
  for (const AllocView& alloc : allocs) {
    if (alloc.client_status() == ClientStatus::kFailed) {
      return {Gates::Kind::kFailed, std::format("its check job failed (alloc {})", alloc.id().short_text())};
    }
  }
  if (allocs.empty()) return {Gates::Kind::kWaitForNode, "its check job finds no place on it"};
  if (job->status() != state::JobStatus::kDead) return {Gates::Kind::kWaitForNode, "its check job has not ended"};
  return {};
}

Gates ClusterFleet::moved_groups(const schema::RolloutNode& row) const {
  for (const schema::RolloutGroup& group : row.groups()) {
    const auto job = snapshot_.job(group.namespace_(), group.job_id());
    if (!job || job->stop() || job->type() != JobType::kService) continue;
    const int64_t healthy = healthy_of(group);
    if (healthy >= group.healthy()) continue;
    const schema::Job spec = job->decode();
    const schema::TaskGroup* wanted = model::find_group(spec, group.group());
    if (wanted == nullptr || healthy >= wanted->count()) continue;
    const auto leaves = [&](const AllocView& alloc) {
      const auto node = snapshot_.node(alloc.node_id());
      return alloc.task_group() == group.group() && !alloc.client_terminal() && node && node->draining();
    };
    const int64_t floor = wanted->count() - (wanted->has_migrate() ? wanted->migrate().max_parallel() : 1);
    const auto allocs = snapshot_.allocs_by_job(group.namespace_(), group.job_id(), state::Incarnation::kCurrent);
    if (healthy >= floor && std::ranges::any_of(allocs, leaves)) continue;
    return {Gates::Kind::kWaitForJobs, std::format("{}.{} has {} healthy instances, and had {}", group.job_id(),
                                                   group.group(), healthy, group.healthy())};
  }
  return {};
}

Gates ClusterFleet::gates(const Member& member) {
  const schema::RolloutSpec& spec = rollout_.spec();
  const auto node = snapshot_.node(node_id_of(member.row));
  const std::vector<AllocView> here = snapshot_.allocs_by_node(node_id_of(member.row));
  // Nothing is placed on a node that an operator keeps work away from, and no check job on one below the floor.
  const bool takes_work = node && node->eligible();
  Gates gates;
  const auto hold = [&] { return gates.kind == Gates::Kind::kHold; };
  if (!spec.ignore_job_health()) gates = newcomers(member.row, here);
  if (hold() && !spec.ignore_job_health()) gates = stayers(member.row, here);
  if (hold() && takes_work && !spec.ignore_system_jobs()) gates = system_jobs(member.row, here);
  if (hold() && takes_work && !state::is_below_floor(*node)) gates = check_job(member.row);
  if (hold() && !spec.ignore_job_health() && !(node && state::is_edge(*node))) gates = moved_groups(member.row);
  if (!hold()) gates.download_stamp = download_stamp_of(snapshot_, member.row);
  return gates;
}

}  // namespace steppe::rollout
