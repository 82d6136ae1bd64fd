#pragma once

#include <string>

#include "agent/cli/job/commands.h"

namespace steppe::schema {
class Job;
}

// What commands say of a job after they have submitted it.
namespace steppe::cli {

// Follows a batch or sysbatch job until it is dead, and prints its summary. Returns 0 if each instance has completed,
// also after being rescheduled, and 2 if one has failed or the job was stopped first.
io::Task<int> await_end(Context& context, JobName name);

// Fails for a job that never ends, or that only starts others.
Result<> check_job_ends(const schema::Job& job);

// Names the tasks whose images have a HEALTHCHECK that is not run, on standard error. A failed look-up prints nothing.
io::Task<void> note_unused_checks(Context& context, const schema::Job& job);

}  // namespace steppe::cli
