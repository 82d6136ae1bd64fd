#include "agent/server/nodes/node_harms.h"

#include <algorithm>
#include <format>

#include "agent/endpoint/identity.h"
#include "agent/model/floor/floor.h"
#include "agent/model/group_data.h"
#include "agent/model/update_kind.h"
#include "agent/scheduler/feasibility.h"
#include "agent/scheduler/home_rule.h"
#include "agent/schema/job.pb.h"
#include "agent/schema/rpc.pb.h"
#include "agent/state/floor/node_floor.h"
#include "agent/volumes/home_users.h"
#include "agent/volumes/homes.h"

namespace steppe::server {
namespace {

struct InstanceAtHome {
  std::string name;  // of its allocations
  schema::Job job;
  scheduler::HomeRule rule;

  std::string subject() const { return std::format("{}/{}", job.namespace_(), name); }
  const char* fate() const { return rule.binding ? "it would stay down" : "its next start would be without that data"; }
};

// Nomad promises nothing for a sticky disk, so it is left out.
std::vector<InstanceAtHome> instances_at_home(const state::Snapshot& snapshot, const NodeId& node) {
  model::ConstraintChecker checker;
  std::vector<InstanceAtHome> out;
  for (const schema::Home& home : volumes::homes_on(snapshot, node.text())) {
    const auto view = snapshot.job(home.namespace_(), home.job_id());
    if (!view) continue;
    schema::Job job = view->decode();
    const schema::TaskGroup* group = model::find_group(job, home.task_group());
    if (group == nullptr) continue;

    scheduler::HomeRule rule = scheduler::home_rule(snapshot, checker, job, *group, home.name());
    if (rule.node_id != node.text() || rule.same_content || rule.data == model::kStickyDisk) continue;
    out.push_back({home.name(), std::move(job), std::move(rule)});
  }
  return out;
}

// Returns the homes whose volumes no instance would miss. That of a system job belongs to its node.
std::vector<schema::Home> volumes_at_home(const state::Snapshot& snapshot, const NodeId& node) {
  std::vector<schema::Home> homes = volumes::homes_on(snapshot, node.text());
  std::erase_if(homes, [&](const schema::Home& home) {
    return !home.job_id().empty() || volumes::is_of_every_node(home) || home.copies(0).node_id() != node.text() ||
           home.copies(0).released() ||
           std::ranges::none_of(volumes::data_at_stake(snapshot, home), volumes::is_managed_volume);
  });
  return homes;
}

bool runs_with_possible_data(const state::AllocView& alloc) {
  if (alloc.terminal()) return false;
  const schema::Job job = alloc.job().decode();
  const schema::TaskGroup* group = model::find_group(job, alloc.task_group());
  return group != nullptr && model::may_have_data(job, *group);
}

}  // namespace

schema::Harms harms_of_removal(const state::Snapshot& snapshot, const NodeId& id, const endpoint::Identity* reader) {
  schema::Harms harms;
  const auto node = snapshot.node(id);
  if (!node) return harms;

  bool has_unreadable = false;
  for (const InstanceAtHome& one : instances_at_home(snapshot, id)) {
    if (reader != nullptr && !reader->allows(endpoint::Capability::kReadJob, one.job.namespace_())) {
      has_unreadable = true;
      continue;
    }
    harms.push_back(schema::make_harm(
        schema::HarmKind::kDeleteData, one.subject(),
        std::format("{} has its {} on {}. Without that node, {}. First drain the node with its data, or "
                    "fail over or restore the job if the node is dead.",
                    one.name, one.rule.data, node->name(), one.fate())));
  }
  for (const schema::Home& home : volumes_at_home(snapshot, id)) {
    if (reader != nullptr && !reader->allows(endpoint::Capability::kReadJob, home.namespace_())) {
      has_unreadable = true;
      continue;
    }
    harms.push_back(schema::make_harm(
        schema::HarmKind::kDeleteData, std::format("{}/{}", home.namespace_(), home.name()),
        std::format("The {} has its files on {}. First drain the node with its data, or fail it over or restore it "
                    "if the node is dead.",
                    volumes::owner_of(home), node->name())));
  }
  if (has_unreadable) {
    harms.push_back(
        schema::make_harm(schema::HarmKind::kDeleteData, id.text(),
                          std::format("{} has the data of jobs that this token may not read.", node->name())));
  }
  return harms;
}

schema::Harms harms_of_pool_change(const state::Snapshot& snapshot, const NodeId& id, std::string_view pool) {
  schema::Harms harms;
  const auto node = snapshot.node(id);
  if (!node || node->pool() == pool) return harms;

  for (const InstanceAtHome& one : instances_at_home(snapshot, id)) {
    if (scheduler::job_admits(one.job, node->datacenter(), pool)) continue;
    harms.push_back(schema::make_harm(
        schema::HarmKind::kDeleteData, one.subject(),
        std::format("{} runs in the pool {}, and has its {} on {}. With that node in the pool {}, {}.", one.name,
                    one.job.node_pool(), one.rule.data, node->name(), pool, one.fate())));
  }
  return harms;
}

schema::Harms harms_of_drain(const state::Snapshot& snapshot, const NodeId& id) {
  const auto node = snapshot.node(id);
  if (!node || node->draining() || !state::is_below_floor(*node)) return {};
  if (std::ranges::none_of(snapshot.allocs_by_node(id), runs_with_possible_data)) return {};

  return {schema::make_harm(
      schema::HarmKind::kDrainOldNode, id.text(),
      std::format("The agent of {} is older than {}, and may delete its tasks' data in a drain. Upgrade it in place "
                  "first, which keeps the data.",
                  node->name(), model::kPreviousRelease))};
}

}  // namespace steppe::server
