#pragma once

#include <optional>
#include <string>

#include "agent/fleets/fleet.h"

// Decides how a fleet's deployment ends, from the stored records of its devices. The schedulers only begin one, and
// cancel that of a job that has changed. Pure.
namespace steppe::fleets {

struct DeploymentEnd {
  state::DeploymentStatus status;
  std::string description;
};

// `deployment` is active, and of `job`, the newest version. Gives nothing while it goes on.
std::optional<DeploymentEnd> judge_deployment_end(const state::Snapshot& snapshot, const Fleet& fleet,
                                                  const schema::Job& job, const state::DeploymentView& deployment);

// Whether an evaluation of the job is due. Its result may change the judgement.
bool awaits_scheduler(const state::Snapshot& snapshot, std::string_view space, std::string_view job_id);

}  // namespace steppe::fleets
