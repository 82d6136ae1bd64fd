#include "agent/monitoring/overview/job_state.h"

#include <algorithm>
#include <format>
#include <map>
#include <set>

#include "agent/model/schedule/pause.h"
#include "agent/schema/services.pb.h"
#include "agent/state/tables/tables.h"
#include "init/base/text.h"

namespace steppe::overview {
namespace {

using state::ClientStatus;

constexpr size_t kMaxGroupsNamed = 4;

struct Tally {
  int64_t wanted = 0, running = 0, completed = 0, starting = 0, unhealthy = 0, paused = 0, silent = 0, failed = 0;
  int64_t outdated = 0;  // of those that run
  int64_t lacking = 0;  // A canary of one group does not make up for another group.
};

bool fails_checks(const state::Snapshot& snapshot, const std::string& alloc_id) {
  if (snapshot.item(tables::kWithdrawnServices, alloc_id)) return true;

  const schema::ServiceSet set = tables::kServices.find_or_new(snapshot, alloc_id).row;
  return std::ranges::any_of(set.services(), [](const schema::ServiceInstance& service) {
    return std::ranges::contains(service.checks(), std::string("critical"), &schema::CheckState::status);
  });
}

// Returns the counter of an allocation that is pending or running.
int64_t Tally::* stage_of(const state::Snapshot& snapshot, const schema::TaskGroup& group,
                          const state::AllocView& view) {
  const schema::Allocation alloc = view.decode(state::WithJob::kNo);
  if (model::rests_completed(alloc)) return &Tally::completed;
  if (model::has_paused_task(alloc)) return &Tally::paused;

  bool waits = view.client_status() == ClientStatus::kPending;
  for (const schema::Task& task : group.tasks()) {
    const auto found = alloc.task_states().find(task.name());
    if (found == alloc.task_states().end() || found->second.state() != "pending") continue;
    if (task.lifecycle().hook() != "poststop" && found->second.restarts() > 0) return &Tally::unhealthy;
    waits = waits || task.lifecycle().hook().empty();
  }
  if (waits) return &Tally::starting;
  if (!fails_checks(snapshot, alloc.id())) return &Tally::running;

  const auto deployment = snapshot.deployment(view.deployment_id());
  return deployment && deployment->active() && !view.healthy().has_value() ? &Tally::starting : &Tally::unhealthy;
}

Tally tally_of(const state::Snapshot& snapshot, const Unheard& unheard, const schema::Job& job,
               const schema::TaskGroup& group, const std::vector<state::AllocView>& allocs) {
  Tally tally;
  std::set<NodeId> nodes;
  for (const state::AllocView& alloc : allocs) {
    const bool is_current = alloc.job().version() == job.version();
    const ClientStatus status = alloc.client_status();
    if (status == ClientStatus::kFailed && is_current) ++tally.failed;
    if (alloc.desired_status() != state::DesiredStatus::kRun || (alloc.client_terminal() && !is_current)) continue;

    nodes.insert(alloc.node_id());
    if (status == ClientStatus::kComplete && job.type().ends_with("batch")) ++tally.completed;
    if (status == ClientStatus::kUnknown) ++tally.silent;
    if (status != ClientStatus::kPending && status != ClientStatus::kRunning) continue;

    auto stage = stage_of(snapshot, group, alloc);
    if (stage != &Tally::completed && unheard.has(snapshot, snapshot.node(alloc.node_id()))) stage = &Tally::silent;
    ++(tally.*stage);
    if (stage == &Tally::running && !is_current) ++tally.outdated;
  }

  tally.wanted = job.type().starts_with("sys") ? std::ssize(nodes) : group.count();
  tally.completed = std::min(tally.completed, tally.wanted);
  tally.lacking = std::max<int64_t>(0, tally.wanted - tally.running - tally.completed - tally.paused);
  return tally;
}

std::string state_word(const schema::Job& job, const Tally& all) {
  if (job.stop()) return "stopped";
  if (job.type().ends_with("batch") && job.status() == "dead")
    return all.failed > 0 && all.lacking > 0 ? "failed" : "completed";
  if (all.wanted == 0) return job.type().starts_with("sys") ? "down" : "scaled to zero";

  if (all.lacking == 0) {
    if (all.running > 0) return "up";
    return all.paused > 0 ? "task paused" : "completed";
  }
  if (all.starting >= all.lacking && all.failed == 0) return "starting";
  if (all.running > 0) return "degraded";
  return all.silent > 0 ? "unknown" : "down";
}

std::string detail_of(const Tally& all, const std::vector<std::string>& completed_groups) {
  std::vector<std::string> parts;
  const auto add = [&](int64_t count, std::string_view what) {
    if (count > 0) parts.push_back(std::format("{} {}", count, what));
  };

  if (all.wanted > all.completed)
    parts.push_back(std::format("{} of {} running", all.running, all.wanted - all.completed));
  add(all.outdated, "on an earlier version");
  add(all.starting, "starting");
  add(all.unhealthy, "unhealthy");
  add(all.paused, "paused");
  add(all.silent, "out of contact");
  if (all.lacking > 0) add(all.failed, "failed");

  if (completed_groups.empty() || completed_groups.size() > kMaxGroupsNamed) add(all.completed, "completed");
  else parts.push_back(join(completed_groups, ", ") + " completed");
  return join(parts, "; ");
}

void describe_instances(const state::Snapshot& snapshot, const Unheard& unheard, const schema::Job& job,
                        schema::JobOverviewReply& out) {
  std::map<std::string_view, std::vector<state::AllocView>> by_group;
  for (const state::AllocView& alloc : snapshot.allocs_by_job(job.namespace_(), job.id(), state::Incarnation::kCurrent))
    by_group[alloc.task_group()].push_back(alloc);

  Tally all;
  std::vector<std::string> completed_groups;
  for (const schema::TaskGroup& group : job.task_groups()) {
    const Tally one = tally_of(snapshot, unheard, job, group, by_group[group.name()]);
    for (const auto count : {&Tally::wanted, &Tally::running, &Tally::completed, &Tally::starting, &Tally::unhealthy,
                             &Tally::paused, &Tally::silent, &Tally::failed, &Tally::outdated, &Tally::lacking})
      all.*count += one.*count;
    if (one.wanted > 0 && one.completed == one.wanted) completed_groups.push_back(group.name());

    schema::OverviewGroup& shown = *out.add_groups();
    shown.set_name(group.name());
    shown.set_wanted(one.wanted);
    shown.set_running(one.running);
    shown.set_completed(one.completed);
    shown.set_starting(one.starting);
    shown.set_unhealthy(one.unhealthy);
    shown.set_paused(one.paused);
  }

  out.set_state(state_word(job, all));
  if (out.state() != "stopped" && out.state() != "completed") out.set_detail(detail_of(all, completed_groups));
}

std::string last_run_of(const state::Snapshot& snapshot, const Unheard& unheard, const schema::Job& job) {
  const std::vector<state::JobView> runs = snapshot.jobs_by_parent(job.namespace_(), job.id());
  if (runs.empty()) return "no recent run";

  const state::JobView last = std::ranges::max(runs, {}, &state::JobView::create_index);
  if (last.periodic()) return {};

  schema::JobOverviewReply run;
  describe_instances(snapshot, unheard, last.decode(), run);
  return "last run: " + (run.state() == "up" ? "running" : run.state());
}

}  // namespace

void describe_state(const state::Snapshot& snapshot, const Unheard& unheard, const schema::Job& job,
                    schema::JobOverviewReply& out) {
  if (job.has_periodic() || (job.has_parameterized_job() && !job.dispatched())) {
    out.set_state(job.stop() ? "stopped" : "on standby");
    out.set_detail(last_run_of(snapshot, unheard, job));
  } else {
    describe_instances(snapshot, unheard, job, out);
  }
}

}  // namespace steppe::overview
