#pragma once

#include <map>
#include <optional>
#include <set>

#include "agent/endpoint/identity.h"
#include "agent/server/core/core.h"
#include "agent/server/jobs/deployment_rules.h"

namespace steppe::server {

// Follows the running deployments: acts on their allocs' health and on their deadlines (deployment_rules.h). All but follow()
// is the leader's.
class DeploymentWatcher {
 public:
  explicit DeploymentWatcher(Core& core) : core_(core) {}

  // The deployment changed, whoever leads.
  void follow(const state::Snapshot& snapshot, const DeploymentId& id);
  // Something about the deployment, or an alloc of it, changed.
  void note(const DeploymentId& id);
  void restore(const state::Snapshot& snapshot);
  io::Task<endpoint::Outcome<>> look_at_noted(DutyPass& pass);

 private:
  struct Watched {
    bool excused = false;  // DeploymentWaits::excused, at the last look
    uint64_t seen_index = 0;
    ProgressClock progress;
    std::optional<MonoTime> deadline;
  };
  // Everything that one look needs, out of one snapshot.
  struct Picture;

  io::Task<void> look_at(DeploymentId id);
  std::optional<MonoTime> next_deadline() const;

  Core& core_;
  std::set<DeploymentId> noted_;
  std::map<DeploymentId, Watched> watched_;
};

// Fails a deployment that runs, rolling its job back where wanted. Gives the version rolled back to.
struct FailedDeployment {
  uint64_t index = 0;
  std::string eval_id;
  std::optional<uint64_t> reverted_to;
};
io::Task<endpoint::Outcome<FailedDeployment>> fail_deployment(Core& core, DeploymentId id, std::string_view why, bool rollback,
                                                              const endpoint::Identity* by = nullptr);

// Registers the newest stable version again, if `version` is still the job's newest and there is one that differs.
io::Task<endpoint::Outcome<>> revert_to_stable(Core& core, std::string space, std::string job_id, uint64_t version);
io::Task<endpoint::Outcome<>> revoke_stability(Core& core, std::string space, std::string job_id, uint64_t version);

// The evaluation that a change of the deployment asks for.
schema::Evaluation deployment_eval(Core& core, const schema::Deployment& deployment, const state::JobView& job);

}  // namespace steppe::server
