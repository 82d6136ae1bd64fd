#include "agent/server/ingress/job_devices.h"

#include <algorithm>
#include <format>
#include <map>
#include <ranges>

#include "agent/server/ingress/asking_jobs.h"
#include "agent/server/keyring/members.h"
#include "agent/server/tenancy/variable_rules.h"
#include "agent/state/edge/edge_nodes.h"

namespace steppe::ingress {
namespace {

// A variable that cannot be opened gives a login that is not understood, which closes the route.
std::optional<std::string> login_of(server::Core& core, const state::Snapshot& snapshot, const AskingJob& job,
                                    const Device& device) {
  for (const std::string& below : {"/" + job.id, std::string()}) {
    for (const std::string& node : {device.node_id, device.name}) {
      const auto row = server::find_variable(snapshot, job.space, std::format("nomad/nodes/{}{}", node, below));
      schema::Variable variable;
      if (row && !server::open_variable(*core.keyring, *row, variable).ok()) return "";
      if (variable.items().contains(kLoginItem)) return variable.items().at(kLoginItem);
    }
  }
  return std::nullopt;
}

}  // namespace

std::vector<Device> devices_of_job(server::Core& core, const state::Snapshot& snapshot, bool ingress_relays,
                                   const AskingJob& job) {
  std::map<NodeId, std::set<std::string>> groups;
  for (const state::AllocView& alloc : snapshot.allocs_by_job(job.space, job.id, state::Incarnation::kAny)) {
    // An allocation that is being replaced still serves.
    if (alloc.desired_status() == state::DesiredStatus::kRun || !alloc.client_terminal())
      groups[alloc.node_id()].emplace(alloc.task_group());
  }

  std::multimap<std::pair<bool, uint64_t>, Device> ranked;
  for (auto& [id, names] : groups) {
    const auto node = snapshot.node(id);
    if (!node) continue;

    // Any agent can claim a name. A member's is the one that the servers have granted.
    const std::vector<server::StoredMember> members = server::members_by(core, server::MemberKey::kNode, id.text());
    const bool is_named = !members.empty() && !members[0].row.name().empty();
    Device device{id.text(), is_named ? members[0].row.name() : std::string(node->name()), std::move(names)};
    device.is_online = node->status() == state::NodeStatus::kReady;
    device.keeps_socket = ingress_relays && state::is_edge(*node) && relays(*node);
    device.login = login_of(core, snapshot, job, device);
    ranked.emplace(std::pair(!is_named, node->create_index()), std::move(device));
  }
  return ranked | std::views::values | std::views::as_rvalue | std::ranges::to<std::vector>();
}

}  // namespace steppe::ingress
