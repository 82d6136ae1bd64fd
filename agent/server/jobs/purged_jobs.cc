#include "agent/server/jobs/purged_jobs.h"

#include "agent/schema/log.pb.h"
#include "agent/server/core/duty_list.h"

namespace steppe::server {
namespace {

constexpr int kMostIds = 20'000;  // of one log entry

// False: the command is full, and the job has more.
bool add_finished(const state::Snapshot& snapshot, const std::string& space, const std::string& job_id,
                  schema::LogGcReap& command) {
  if (snapshot.job(space, job_id)) return true;  // registered again: garbage collection takes the old rows
  bool stopping = false;
  for (const state::AllocView& alloc : snapshot.allocs_by_job(space, job_id, state::Incarnation::kAny)) {
    if (command.alloc_ids_size() == kMostIds) return false;
    if (alloc.client_terminal()) command.add_alloc_ids(alloc.id().text());
    else stopping = true;
  }
  if (stopping) return true;
  for (const state::DeploymentView& deployment : snapshot.deployments_by_job(space, job_id, state::Incarnation::kAny)) {
    if (!deployment.active()) command.add_deployment_ids(deployment.id().text());
  }
  return command.deployment_ids_size() < kMostIds;
}

}  // namespace

void PurgedJobs::note(const state::Snapshot& snapshot, std::string_view space, std::string_view job_id) {
  if (snapshot.job(space, job_id)) return;
  noted_.emplace(space, job_id);
  core_.duties.wake(Duty::kPurgedJobs);
}

io::Task<endpoint::Outcome<>> PurgedJobs::remove_noted(DutyPass&) {
  schema::LogGcReap command;
  decltype(noted_) taken;
  while (!noted_.empty() &&
         add_finished(core_.store.snapshot(), noted_.begin()->first, noted_.begin()->second, command))
    taken.insert(noted_.extract(noted_.begin()));
  if (command.alloc_ids().empty() && command.deployment_ids().empty()) co_return endpoint::Outcome<>();

  command.set_unix_ns(core_.loop.wall().unix_ns);
  const auto done = co_await core_.commands.propose(schema::LOG_GC_REAP, command);
  if (!done.ok()) {
    noted_.merge(taken);
    co_return done.error();
  }

  if (!noted_.empty()) core_.duties.wake(Duty::kPurgedJobs);
  co_return endpoint::Outcome<>();
}

}  // namespace steppe::server
