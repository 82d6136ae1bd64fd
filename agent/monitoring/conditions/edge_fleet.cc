#include "agent/monitoring/conditions/edge_fleet.h"

#include <algorithm>
#include <map>
#include <set>

#include "agent/os/rollout/rows.h"
#include "agent/schema/nodes.pb.h"
#include "agent/server/fleets/device_status.h"
#include "agent/state/edge/edge_nodes.h"
#include "agent/state/tables/tables.h"

namespace steppe::conditions {
namespace {

constexpr Duration kLongestExcuse = std::chrono::years(50);

using JobsOfNode = std::map<std::pair<std::string_view, std::string_view>, schema::FleetJob>;

schema::FleetJob& entry_for(JobsOfNode& jobs, std::string_view space, std::string_view id) {
  schema::FleetJob& shown = jobs[{space, id}];
  shown.set_space(std::string(space));
  shown.set_id(std::string(id));
  return shown;
}

void add_running_jobs(const state::Snapshot& snapshot, const endpoint::Identity& who, const state::NodeView& node,
                      JobsOfNode& jobs) {
  for (const state::AllocView& alloc : snapshot.allocs_by_node(node.id())) {
    if (alloc.client_terminal() || !who.allows(endpoint::Capability::kReadJob, alloc.ns())) continue;

    schema::FleetJob& shown = entry_for(jobs, alloc.ns(), alloc.job_id());
    const auto job = snapshot.job(alloc.ns(), alloc.job_id());
    if (!shown.runs() || alloc.job().version() < shown.version()) shown.set_version(alloc.job().version());
    shown.set_runs(true);
    shown.set_latest(job ? job->version() : shown.version());
    shown.set_target(shown.latest());
  }
}

// A system job concerns a node also if it does not run there.
void add_device_states(const state::Snapshot& snapshot, const endpoint::Identity& who,
                       std::map<std::string, JobsOfNode>& by_node) {
  std::set<JobsOfNode::key_type> running;
  for (const auto& [node, jobs] : by_node) {
    for (const auto& [name, job] : jobs) running.insert(name);
  }

  snapshot.each_job({}, state::Order::kForward, [&](const state::JobView& job) {
    const bool concerns_them = job.type() == state::JobType::kSystem ||
                               (job.type() == state::JobType::kService && running.contains({job.ns(), job.id()}));
    if (!concerns_them || job.stop() || !who.allows(endpoint::Capability::kReadJob, job.ns())) return true;

    const schema::JobDevices all = server::describe_devices(snapshot, job);
    for (const schema::JobDevice& device : all.devices()) {
      const auto node = by_node.find(device.node_id());
      if (node == by_node.end()) continue;

      schema::FleetJob& shown = entry_for(node->second, job.ns(), job.id());
      shown.set_latest(job.version());
      shown.set_target(device.target());
      shown.set_state(device.state());
      shown.set_reason(device.reason());
    }
    return true;
  });
}

void add_fleet_image(const state::Snapshot& snapshot, const std::vector<schema::Rollout>& newest_first,
                     schema::FleetNode& out) {
  schema::MachineReport report;
  if (!tables::kMachines.read(snapshot, out.id(), report)) return;
  out.set_os_version(report.version());

  for (const schema::Rollout& one : newest_first) {
    if (one.turning_back() || one.status() == "failed") continue;

    schema::RolloutNode member;
    if (!tables::kRolloutNodes.read(snapshot, rollout::member_key(one.id(), out.id()), member)) continue;
    if (member.from_version() == report.version() && one.version() != report.version())
      out.set_os_latest(one.version());
    return;
  }
}

}  // namespace

std::optional<WallTime> offline_since(const state::NodeView& node) {
  const bool away = node.status() == state::NodeStatus::kDisconnected || node.status() == state::NodeStatus::kDown;
  if (!away || !state::is_edge(node)) return std::nullopt;
  return WallTime{node.status_updated_at() * 1'000'000'000};
}

std::optional<WallTime> absence_excused_until(const state::NodeView& node) {
  const std::optional<WallTime> since = offline_since(node);
  if (!since) return std::nullopt;

  const Duration limit = state::edge_settings(node).alert_after;
  return *since + (limit <= Duration::zero() ? kLongestExcuse : std::min(limit, kLongestExcuse));
}

void describe_fleet(const state::Snapshot& snapshot, const endpoint::Identity& who, schema::FleetReply& reply) {
  const std::vector<schema::Rollout> rollouts = rollout::stored_rollouts(snapshot);
  reply.clear_nodes();
  std::map<std::string, JobsOfNode> jobs;  // by node id
  snapshot.each_node({}, state::Order::kForward, [&](const state::NodeView& node) {
    if (!state::is_edge(node)) return true;

    schema::FleetNode& out = *reply.add_nodes();
    out.set_id(node.id().text());
    out.set_offline_since(offline_since(node).value_or(WallTime()).unix_ns);
    out.set_agent_version(std::string(state::node_attribute(node, "steppe.version")));
    add_fleet_image(snapshot, rollouts, out);
    add_running_jobs(snapshot, who, node, jobs[out.id()]);
    return true;
  });
  if (jobs.empty()) return;

  add_device_states(snapshot, who, jobs);
  for (schema::FleetNode& node : *reply.mutable_nodes()) {
    for (auto& [name, job] : jobs[node.id()]) *node.add_jobs() = std::move(job);
  }
}

}  // namespace steppe::conditions
