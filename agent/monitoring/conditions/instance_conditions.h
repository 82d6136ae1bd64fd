#pragma once

#include <set>
#include <span>
#include <string>

#include "agent/monitoring/conditions/findings.h"
#include "agent/schema/job.pb.h"
#include "agent/state/snapshot.h"

// Instances that a job lacks, pauses, or could not get again. Pure.
namespace steppe::conditions {

struct JobInstances {
  const state::Snapshot& snapshot;
  const state::JobView& job;
  const schema::Job& spec;
  std::span<const state::AllocView> allocs;
};

// Counts each group's allocations, and so finds a lack whose cause no other examination knows. It leaves out the groups
// in `explained`.
void examine_missing_instances(const JobInstances& instances, const std::set<std::string>& explained, WallTime now,
                               Findings& out);

// Finds allocations on a static port that their node's agent has reserved since.
void examine_reserved_ports(const JobInstances& instances, Findings& out);

// Finds a `schedule` block that has no effect, unless the cluster's owner has chosen that.
void examine_schedules(const schema::Job& job, Findings& out);

// Whether a task of the job is paused. Decodes the job's running allocations.
bool has_paused_instance(const state::Snapshot& snapshot, const Subject& job);

struct JobHistory;

// Adds the tasks that run with a value that its variable no longer has, and returns their allocations. It sets
// `history.variables`, and expects the other members as the last examination has left them. In secret_conditions.cc.
std::set<AllocId> examine_secrets(const state::Snapshot& snapshot, const state::JobView& job, JobHistory& history,
                                  Findings& out);

}  // namespace steppe::conditions
