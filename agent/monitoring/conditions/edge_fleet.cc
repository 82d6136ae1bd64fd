#include "agent/monitoring/conditions/edge_fleet.h"

#include <algorithm>
#include <map>

#include "agent/os/rollout/rows.h"
#include "agent/schema/nodes.pb.h"
#include "agent/state/edge/edge_nodes.h"
#include "agent/state/tables/tables.h"

namespace steppe::conditions {
namespace {

constexpr Duration kLongestExcuse = std::chrono::years(50);

void add_fleet_jobs(const state::Snapshot& snapshot, const endpoint::Identity& who, const state::NodeView& node,
                    schema::FleetNode& out) {
  std::map<std::pair<std::string_view, std::string_view>, uint64_t> oldest;
  for (const state::AllocView& alloc : snapshot.allocs_by_node(node.id())) {
    if (alloc.client_terminal() || !who.allows(endpoint::Capability::kReadJob, alloc.ns())) continue;

    uint64_t& version = oldest.try_emplace({alloc.ns(), alloc.job_id()}, UINT64_MAX).first->second;
    version = std::min<uint64_t>(version, alloc.job().version());
  }

  for (const auto& [name, version] : oldest) {
    const auto job = snapshot.job(name.first, name.second);
    schema::FleetJob& shown = *out.add_jobs();
    shown.set_space(std::string(name.first));
    shown.set_id(std::string(name.second));
    shown.set_version(version);
    shown.set_latest(job ? job->version() : version);
  }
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
  snapshot.each_node({}, state::Order::kForward, [&](const state::NodeView& node) {
    if (!state::is_edge(node)) return true;

    schema::FleetNode& out = *reply.add_nodes();
    out.set_id(node.id().text());
    out.set_offline_since(offline_since(node).value_or(WallTime()).unix_ns);
    out.set_agent_version(std::string(state::node_attribute(node, "steppe.version")));
    add_fleet_image(snapshot, rollouts, out);
    add_fleet_jobs(snapshot, who, node, out);
    return true;
  });
}

}  // namespace steppe::conditions
