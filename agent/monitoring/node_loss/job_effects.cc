#include "agent/monitoring/node_loss/job_effects.h"

#include <algorithm>
#include <format>
#include <map>

#include "agent/model/alloc_status.h"
#include "agent/model/groups/together.h"
#include "agent/model/update_kind.h"
#include "agent/monitoring/conditions/steps.h"
#include "agent/scheduler/home_rule.h"
#include "agent/state/tables/tables.h"
#include "agent/volumes/homes.h"
#include "agent/volumes/rows.h"
#include "init/base/text.h"

namespace steppe::node_loss {
namespace {

using JobName = rollout::Rehearsal::JobName;
using Placements = std::map<std::string, std::string>;  // the names of nodes, by instance

// This bounds the work of one request.
constexpr size_t kMaxRehearsedJobs = 500;

struct StruckJob {
  JobName name;
  int64_t priority = 0;
  std::map<std::string, std::string> groups = {};  // by the name of each instance on the node
};

std::vector<StruckJob> struck_jobs(const Death& death) {
  std::map<JobName, StruckJob> by_name;
  for (const state::AllocView& alloc : death.before.allocs_by_node(death.node.id())) {
    const auto job = death.before.job(alloc.ns(), alloc.job_id());
    if (alloc.terminal() || !job || job->stop()) continue;
    if (job->type() != state::JobType::kService && job->type() != state::JobType::kBatch) continue;

    const JobName name(alloc.ns(), alloc.job_id());
    by_name.try_emplace(name, name, job->priority()).first->second.groups[alloc.name()] = alloc.task_group();
  }

  std::vector<StruckJob> jobs;
  jobs.reserve(by_name.size());
  for (auto& [name, job] : by_name) jobs.push_back(std::move(job));
  std::ranges::stable_sort(jobs, std::greater(), &StruckJob::priority);
  return jobs;
}

// `outcome` follows the names of the instances.
schema::NodeLossEffect& add_instances(const Death& death, const Kind& kind, const JobName& job,
                                      const std::vector<std::string>& names, conditions::Diagnosis outcome) {
  constexpr size_t kMaxNames = 5;
  const std::string who = names.size() > kMaxNames
                              ? std::format("{} instances", names.size())
                              : std::format("instance{} {}", names.size() == 1 ? "" : "s", join(names, ", "));
  outcome.cause = who + " " + outcome.cause;

  schema::NodeLossEffect& effect = death.add(kind, about_job(job.first, job.second), outcome);
  effect.mutable_instances()->Assign(names.begin(), names.end());
  return effect;
}

// A group that waits holds back those that it stays together with.
bool waits_for_data(const state::Snapshot& after, const schema::Job& job, const std::string& group_name,
                    const std::string& instance) {
  model::ConstraintChecker checker;
  return std::ranges::any_of(job.task_groups(), [&](const schema::TaskGroup& group) {
    if (group.name() == group_name) return scheduler::home_rule(after, checker, job, group, instance).binding;
    if (!model::stays_together(job)) return false;

    const std::string partner = model::alloc_name(job.id(), group.name(), model::instance_of_alloc(job, instance));
    return scheduler::home_rule(after, checker, job, group, partner).binding;
  });
}

bool leaves_data(const Death& death, const schema::Job& job, const std::string& instance) {
  const auto home = tables::kHomes.find(death.before, volumes::key_of({job.namespace_(), job.id(), instance}));
  const schema::TaskGroup* group = home ? model::find_group(job, home->task_group()) : nullptr;
  if (group == nullptr || home->copies(0).node_id() != death.node.id().text()) return false;
  return !std::ranges::all_of(volumes::used_data(death.before, home->copies(0), job, *group), volumes::is_unchanged);
}

// Returns the instances that wait for their data.
std::vector<std::string> add_placements(const Death& death, const state::Snapshot& after, const StruckJob& struck,
                                        const Placements& placed) {
  const schema::Job job = after.job(struck.name.first, struck.name.second)->decode();
  std::map<std::pair<std::string, bool>, std::vector<std::string>> moving;  // by node, and whether data stays behind
  std::vector<std::string> waiting, homeless;
  for (const auto& [instance, group] : struck.groups) {
    if (placed.contains(instance)) moving[{placed.at(instance), leaves_data(death, job, instance)}].push_back(instance);
    else if (waits_for_data(after, job, group, instance)) waiting.push_back(instance);
    else homeless.push_back(instance);
  }

  for (const auto& [way, names] : moving) {
    const auto& [node, is_empty] = way;
    const std::string outcome = "would start on node " + node + (is_empty ? ", without the data of this node" : "");
    add_instances(death, is_empty ? kStartsEmpty : kMoves, struck.name, names, {outcome}).set_to_node(node);
  }
  if (!waiting.empty())
    add_instances(death, kWaitsForData, struck.name, waiting, {"would stop until the data of this node is recovered"});
  if (!homeless.empty()) {
    add_instances(death, kNoRoom, struck.name, homeless,
                  {"would be placed on no other node", "add a node or make room; " +
                                                           conditions::steps::job_status({job.namespace_(), job.id()}) +
                                                           " then says what is lacking"});
  }
  return waiting;
}

// A failover makes its node offer a dynamic volume, which a rehearsal cannot.
bool can_rehearse_failover(const Death& death, const volumes::DataSet& set) {
  const auto is_host_volume = [](const schema::MomentVolume& one) { return one.data().kind() == model::kHostVolume; };
  return volumes::has_usable_copy(death.before, set) && set.standby.node_id() != set.node_id() &&
         std::ranges::none_of(set.standby.moment().volumes(), is_host_volume);
}

Result<> rehearse_failover(rollout::Rehearsal& rehearsal, const volumes::DataSet& set) {
  const state::Snapshot snapshot = rehearsal.snapshot();
  schema::LogItems command;
  for (schema::Home home : set.homes) {
    schema::HomeCopy arrived = home.copies(0);
    arrived.set_node_id(set.standby.node_id());
    volumes::put_restored_copy(snapshot, home, arrived);
    for (schema::ItemWrite& write : volumes::home_writes(snapshot, home)) *command.add_writes() = std::move(write);
  }
  return rehearsal.apply(schema::LOG_ITEMS, command);
}

io::Task<Result<>> try_standby_node(const Death& death, rollout::Rehearsal& rehearsal, const volumes::DataSet& set,
                                    std::vector<std::string> waiting) {
  std::erase_if(waiting, [&](const std::string& name) {
    return set.whole_jobs.empty() && !std::ranges::contains(set.homes, name, &schema::Home::name);
  });
  if (waiting.empty() || !can_rehearse_failover(death, set)) co_return Result<>();

  const JobName job(set.instance.namespace_(), set.instance.job_id());
  const std::vector<NodeId> none;
  STEPPE_CO_TRY_VOID(rehearse_failover(rehearsal, set));
  STEPPE_CO_TRY(const Placements placed, co_await rehearsal.evaluate(job, none));

  std::erase_if(waiting, [&](const std::string& name) { return placed.contains(name); });
  if (waiting.empty()) co_return Result<>();
  add_instances(death, kNoRoom, job, waiting,
                {std::format("would not fit on node {}, which has the standby copy", set.standby.node_name()),
                 "make room on that node, and see that it is eligible"});
  co_return Result<>();
}

}  // namespace

io::Task<Result<>> add_job_effects(const Death& death, rollout::Rehearsal& rehearsal,
                                   const std::vector<volumes::DataSet>& sets) {
  const std::vector<NodeId> none;
  const std::vector<StruckJob> jobs = struck_jobs(death);
  std::map<JobName, std::vector<std::string>> waiting;  // has each job that was rehearsed
  for (const StruckJob& job : jobs) {
    if (waiting.size() == kMaxRehearsedJobs) {
      death.add(kNotRehearsed, about_job(job.name.first, job.name.second),
                {std::format("only {} of the node's jobs are tried on other nodes", kMaxRehearsedJobs)});
      continue;
    }

    STEPPE_CO_TRY(const Placements placed, co_await rehearsal.evaluate(job.name, none));
    waiting[job.name] = add_placements(death, rehearsal.snapshot(), job, placed);
  }

  for (const volumes::DataSet& set : sets) {
    const JobName job(set.instance.namespace_(), set.instance.job_id());
    STEPPE_CO_TRY_VOID(co_await try_standby_node(death, rehearsal, set, waiting[job]));
  }

  const state::Snapshot after = rehearsal.snapshot();
  for (const std::string& id : rehearsal.preempted()) {
    const auto alloc = volumes::find_alloc(after, id);
    if (!alloc) continue;
    add_instances(death, kEvicted, JobName(alloc->ns(), alloc->job_id()), {alloc->name()},
                  {std::format("would be evicted from node {} to make room", after.node(alloc->node_id())->name())});
  }
  co_return Result<>();
}

}  // namespace steppe::node_loss
