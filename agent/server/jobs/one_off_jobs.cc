#include "agent/server/jobs/one_off_jobs.h"

#include <algorithm>
#include <format>

#include "agent/model/alloc_status.h"
#include "agent/model/groups/docker_networks.h"
#include "agent/model/groups/one_off_job.h"
#include "agent/model/groups/together.h"
#include "agent/model/settings/job_settings.h"
#include "agent/model/update_kind.h"
#include "agent/scheduler/home_rule.h"
#include "agent/scheduler/shared_networks.h"
#include "agent/schema/job.pb.h"
#include "agent/schema/log.pb.h"
#include "agent/server/core/item_batch.h"
#include "agent/server/tenancy/variable_rules.h"
#include "agent/state/edge/edge_nodes.h"
#include "agent/state/tables/tables.h"
#include "agent/volumes/rows.h"
#include "init/base/text.h"

namespace steppe::server {
namespace {

// Where the project's first instance runs, or else where it would start. Returns "" if it could start anywhere.
std::string node_of_project(const state::Snapshot& snapshot, const schema::Job& project, schema::Job one_off) {
  std::optional<state::AllocView> newest;
  for (const state::AllocView& alloc :
       snapshot.allocs_by_job(project.namespace_(), project.id(), state::Incarnation::kCurrent)) {
    if (alloc.terminal() || model::instance_of_alloc(project, alloc.name()) != 0) continue;
    if (!newest || newest->create_index() < alloc.create_index()) newest = alloc;
  }
  if (newest) return newest->node_id().text();

  model::ConstraintChecker checker;
  for (const schema::TaskGroup& group : project.task_groups()) {
    const std::string name = model::alloc_name(project.id(), group.name(), 0);
    const scheduler::HomeRule rule = scheduler::home_rule(snapshot, checker, project, group, name);
    const auto node = volumes::find_node(snapshot, rule.node_id);
    if (node && (rule.binding || node->placeable())) return rule.node_id;
  }

  // A service of the project would join the other projects on its networks.
  one_off.set_id(project.id());
  one_off.set_type("service");
  return scheduler::node_of_networks(snapshot, one_off);
}

// UPGRADE-FROM(0.3.0): its nodes name a job's networks after its own id, unless the group gives their names. Returns
// false if the networks belong to one instance, and so have no names.
bool name_project_networks(schema::Job& job) {
  schema::TaskGroup& group = *job.mutable_task_groups(0);
  if (group.networks().empty() || group.networks(0).mode() != "bridge") return true;
  if (!model::has_docker_networking(job) || model::instance_count(job) != 1) return false;

  std::vector<std::string> entries;
  for (const std::string& network : model::networks_of(group))
    entries.push_back(std::format("{}:{}", network, model::network_name(job, group, network)));
  (*group.mutable_meta())[job_settings::kSharedNetworks.key] = join(entries, ", ");
  return true;
}

bool knows_one_offs(const state::NodeView& node) {
  return std::ranges::contains(split(state::node_attribute(node, model::kJobFeaturesAttribute), ','),
                               std::string_view(model::kOneOffFeature));
}

// A service's variable has the same form of path, and must not be deleted by the right to stop a job.
bool was_service_of(const state::Snapshot& snapshot, const schema::Job& one_off) {
  const auto has_its_name = [&](const state::JobVersionView& version) {
    return model::find_group(version.decode(), one_off.task_groups(0).name()) != nullptr;
  };
  return std::ranges::any_of(snapshot.job_versions(one_off.namespace_(), one_off.parent_id()), has_its_name);
}

}  // namespace

endpoint::Outcome<> adopt_one_off(const state::Snapshot& snapshot, schema::Job& job) {
  const auto parent = snapshot.job(job.namespace_(), job.parent_id());
  const schema::Job project = parent ? parent->decode() : schema::Job();
  if (!job_settings::kCompose.of(project).is_on() || project.type() != "service" || !project.parent_id().empty())
    return endpoint::bad_request(std::format("there is no Compose project \"{}\" on one node", job.parent_id()));
  if (job.type() != "batch" || job.has_periodic() || job.task_groups(0).count() != 1)
    return endpoint::bad_request("a one-off container must be a batch job with one allocation");

  // Only the nodes of the project's pool may get its secrets.
  job.set_node_pool(project.node_pool());
  const auto node = volumes::find_node(snapshot, node_of_project(snapshot, project, job));
  if (node) {
    schema::Constraint& there = *job.add_constraints();
    there.set_l_target("${node.unique.id}");
    there.set_operand("=");
    there.set_r_target(node->id().text());
  }

  if ((node && knows_one_offs(*node)) || name_project_networks(job) || !node) return {};
  return endpoint::bad_request(
      std::format("node {} has an earlier release, on which a one-off container cannot join the networks of this "
                  "project: upgrade the node, or use `compose exec`",
                  node->name()));
}

std::vector<state::JobView> one_offs_of(const state::Snapshot& snapshot, std::string_view space,
                                        std::string_view project) {
  const std::string prefix = model::one_off_job_id(project, "");
  std::vector<state::JobView> children = snapshot.jobs_by_parent(space, project);
  std::erase_if(children, [&](const state::JobView& child) { return !child.id().starts_with(prefix); });
  return children;
}

io::Task<endpoint::Outcome<>> clear_one_off(Core& core, std::string space, std::string job_id) {
  ItemBatch secrets;
  schema::LogGcReap ended;
  {
    const state::Snapshot snapshot = core.store.snapshot();
    const auto view = snapshot.job(space, job_id);
    if (!view || !job_id.starts_with(model::one_off_job_id(view->parent_id(), ""))) co_return endpoint::Outcome<>();
    const schema::Job job = view->decode();
    if (!model::is_one_off_job(job)) co_return endpoint::Outcome<>();

    const std::string id =
        variable_id(space, std::format("nomad/jobs/{0}/{1}/{1}", job.parent_id(), job.task_groups(0).name()));
    if (tables::kVariables.row_index(snapshot, id) != 0 && !was_service_of(snapshot, job))
      secrets.erase(tables::kVariables, id);

    // The scheduler does not stop these, so `compose ps` would go on listing them.
    for (const state::AllocView& alloc : snapshot.allocs_by_job(space, job_id, state::Incarnation::kAny)) {
      if (alloc.client_terminal() && alloc.desired_status() == state::DesiredStatus::kRun && view->stop())
        ended.add_alloc_ids(alloc.id().text());
    }
  }

  if (!secrets.empty()) STEPPE_CO_TRY_VOID(co_await secrets.commit(core));
  if (!ended.alloc_ids().empty()) STEPPE_CO_TRY_VOID(co_await core.commands.propose(schema::LOG_GC_REAP, ended));
  co_return endpoint::Outcome<>();
}

}  // namespace steppe::server
