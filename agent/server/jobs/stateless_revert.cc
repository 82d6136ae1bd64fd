#include "agent/server/jobs/stateless_revert.h"

#include <algorithm>

#include "agent/model/groups/docker_life_cycle.h"
#include "agent/model/groups/service_state.h"
#include "agent/model/groups/start_order.h"
#include "agent/model/settings/job_settings.h"
#include "agent/model/update_kind.h"
#include "agent/model/updates/data_reverts.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/job.pb.h"
#include "agent/volumes/homes.h"

namespace steppe::server {
namespace {

bool is_written_stateless(const schema::Job& job, const schema::TaskGroup& group) {
  return job_settings::kRevert.of(job, group).word == "stateless" && !model::runs_once(job, group) &&
         !model::mounts_data(job, group);
}

bool differ_only_in_stateless(const schema::Job& stable, const schema::Job& newer,
                              const std::set<std::string>& stateful) {
  for (const schema::Job* job : {&stable, &newer}) {
    const std::set<std::string> with_data = model::groups_that_reach_data(*job, stateful);
    for (const schema::TaskGroup& group : job->task_groups()) {
      if (model::is_one_off(group)) continue;
      if (is_written_stateless(*job, group) && !with_data.contains(group.name())) continue;
      if (model::update_kind(stable, newer, group.name()) == model::UpdateKind::kDestructive) return false;
    }
  }
  return true;
}

// A revert must not start or stop a service against its owner's last word, nor bring back a one-off container.
bool has_same_services_running(const schema::Job& stable, const schema::Job& current) {
  const auto is_alike = [&](const schema::TaskGroup& group) {
    const schema::TaskGroup* before = model::find_group(stable, group.name());
    return before == nullptr || model::is_stopped(*before) == model::is_stopped(group);
  };
  const auto runs_one_off = [](const schema::TaskGroup& group) {
    return model::is_one_off(group) && group.count() > 0;
  };
  return std::ranges::none_of(stable.task_groups(), runs_one_off) &&
         std::ranges::all_of(current.task_groups(), is_alike);
}

}  // namespace

bool is_revert_harmless(const std::vector<schema::Job>& versions, const std::set<std::string>& stateful) {
  const auto stable = std::ranges::find_if(versions, [](const schema::Job& job) { return job.stable(); });
  if (stable == versions.end() || stable == versions.begin() || stable->stop()) return false;
  if (!has_same_services_running(*stable, versions.front())) return false;

  // `compose down` has deleted the secrets of the versions before it.
  return std::all_of(versions.begin(), stable, [&](const schema::Job& newer) {
    return !newer.stop() && differ_only_in_stateless(*stable, newer, stateful);
  });
}

bool reverts_by_itself(const state::Snapshot& snapshot, const std::string& space, const std::string& job_id) {
  const auto view = snapshot.job(space, job_id);
  const schema::Job job = view ? view->decode() : schema::Job();
  // An image's volumes have no home in a system job, so the servers cannot rule data out.
  if (job.type() != "service") return false;

  const auto may_revert = [&](const schema::TaskGroup& group) { return is_written_stateless(job, group); };
  if (std::ranges::none_of(job.task_groups(), may_revert)) return false;

  std::set<std::string> stateful;
  for (const schema::Home& home : volumes::homes_of_job(snapshot, space, job_id)) {
    if (!volumes::data_at_stake(snapshot, home).empty()) stateful.insert(home.task_group());
  }
  for (const state::AllocView& alloc : snapshot.allocs_by_job(space, job_id, state::Incarnation::kCurrent)) {
    if (model::has_completed_unasked(alloc.decode(state::WithJob::kNo))) stateful.emplace(alloc.task_group());
  }

  std::vector<schema::Job> versions;
  for (const state::JobVersionView& version : snapshot.job_versions(space, job_id))
    versions.push_back(version.decode());
  return is_revert_harmless(versions, stateful);
}

}  // namespace steppe::server
