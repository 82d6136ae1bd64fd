#include "agent/server/jobs/project_warnings.h"

#include <algorithm>
#include <format>

#include "agent/model/groups/docker_life_cycle.h"
#include "agent/scheduler/feasibility.h"
#include "agent/scheduler/shared_networks.h"
#include "agent/schema/job.pb.h"
#include "agent/state/edge/edge_nodes.h"

namespace steppe::server {
namespace {

// A project for every node, or for a pool of its own, is often one for devices with a poor link.
std::string node_without_stored_secrets(const state::Snapshot& snapshot, const schema::Job& job) {
  const bool is_for_devices = job.type() == "system" || (!job.node_pool().empty() && job.node_pool() != "default");
  if (!is_for_devices || !model::has_docker_life_cycle(job) ||
      std::ranges::none_of(job.task_groups(), needs_secrets_to_start))
    return "";

  std::string name;
  snapshot.each_node({}, state::Order::kForward, [&](const state::NodeView& node) {
    if (scheduler::job_admits(job, node.datacenter(), node.pool()) && !state::is_edge(node)) name = node.name();
    return name.empty();
  });
  return name;
}

}  // namespace

bool needs_secrets_to_start(const schema::TaskGroup& group) {
  // A project's template for its device's values needs a server only where it names the project's own variable.
  const auto reads_variable = [](const schema::Template& file) {
    return file.embedded_tmpl().contains(file.dest_path() == "secrets/device.env" ? "nomadVar \"" : "nomadVar");
  };
  return std::ranges::any_of(group.tasks(), [&](const schema::Task& task) {
    return !task.secrets().empty() || std::ranges::any_of(task.templates(), reads_variable);
  });
}

std::vector<std::string> project_warnings(const state::Snapshot& snapshot, const schema::Job& job) {
  std::vector<std::string> warnings;
  if (const std::string node = node_without_stored_secrets(snapshot, job); !node.empty()) {
    warnings.push_back(std::format(
        "After a reboot, services with secrets wait for a server on nodes such as {}. To start them without one, make "
        "those edge nodes: set client {{ edge = true }}, or join them with a join token for edge nodes",
        node));
  }

  for (const scheduler::NetworkSplit& split : scheduler::network_splits(snapshot, job)) {
    if (!split.both_have_data) continue;
    warnings.push_back(std::format("Job {}: {}. Both have data there. To join them, run {}", job.id(), split.cause(),
                                   split.move_command(job.namespace_()).quoted()));
  }
  return warnings;
}

}  // namespace steppe::server
