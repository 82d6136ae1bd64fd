#pragma once

#include <cstdint>
#include <string>

#include "agent/cli/job/commands.h"

namespace steppe::schema {
class Job;
class JobAllocationsReply;
}  // namespace steppe::schema

// What commands say of a job after they have submitted it.
namespace steppe::cli {

enum class FailsBy : uint8_t {
  kAnyAttempt,  // as Nomad's `job dispatch -wait`
  kLastAttempt,  // of each instance of this version, or by the job's being stopped
};
// Follows a batch or sysbatch job until it is dead, and prints its summary. Returns 0, or 2 if it has failed.
io::Task<int> await_end(Context& context, JobName name, FailsBy rule = FailsBy::kLastAttempt);

// Fails for a job that never ends, or that only starts others.
Result<> check_job_ends(const schema::Job& job);

// The section "Waiting" of `job status`: the allocations whose tasks are held back, and for what.
void show_waits(Context& context, const schema::JobAllocationsReply& listed);

// Names the tasks whose images have a HEALTHCHECK that is not run, on standard error. A failed look-up prints nothing.
io::Task<void> note_unused_checks(Context& context, const schema::Job& job);

}  // namespace steppe::cli
