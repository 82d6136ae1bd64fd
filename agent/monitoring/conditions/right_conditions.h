#pragma once

#include "agent/monitoring/conditions/findings.h"
#include "agent/schema/alloc.pb.h"
#include "agent/server/rights/job_rights.h"

namespace steppe::conditions {

// Adds what the servers have denied to the job's tasks.
void examine_denials(const state::Snapshot& snapshot, const state::JobView& job, WallTime now, Findings& out);

// Adds the job's upstreams that intentions do not allow.
void examine_upstreams(const state::Snapshot& snapshot, const schema::Job& job, rights::Acls acls, Findings& out);

// Adds the calls that a sidecar has reported as refused, while they still would be. Returns whether there is one.
bool examine_refused_calls(const state::Snapshot& snapshot, const schema::TaskState& task, rights::Acls acls,
                           WallTime now, Findings& out);

// Adds the node's setting to the next step, if the task's output shows that it was refused a file of the host.
void explain_refused_file(const state::Snapshot& snapshot, rights::Acls acls, schema::Condition& condition);

// Returns whether the task uses a variable of the agent's environment that its node withholds.
bool examine_withheld_variables(const schema::Allocation& alloc, const std::string& task, Findings& out);

}  // namespace steppe::conditions
