#pragma once

#include <string>

#include "agent/state/snapshot.h"

// Finds what a deployment waits for beside the health of its allocations. Pure.
namespace steppe::server {

struct DeploymentWaits {
  // A node downloads, a task is paused or holds its update lock, or an edge node owes a verdict. The progress deadline
  // does not run.
  bool excused = false;
  std::string failure;  // describes a download that has failed for good
  bool rollback = false;
  bool devices_decide = false;  // The duty "fleets" judges the failures.
};

// `job` is the version that is being deployed.
DeploymentWaits deployment_waits(const state::Snapshot& snapshot, const schema::Deployment& deployment,
                                 const schema::Job& job);

// Whether the job's version was given up before its nodes had downloaded it. Nodes and deployments try a version once,
// so submitting the same job then makes a new version.
bool is_stuck_at_download(const state::Snapshot& snapshot, const state::JobView& job);

}  // namespace steppe::server
