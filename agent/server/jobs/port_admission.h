#pragma once

#include "agent/model/validate.h"
#include "agent/state/snapshot.h"

namespace steppe::server {

// Adds the job's undeclared ports to the verdict. One that a stored version has too is only a warning, so that the job
// can still be reverted, scaled and started. Any thread.
void judge_listed_ports(const state::Snapshot& snapshot, const schema::Job& job, model::Verdict& verdict);

}  // namespace steppe::server
