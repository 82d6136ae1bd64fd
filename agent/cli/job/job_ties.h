#pragma once

#include "agent/cli/job/commands.h"

namespace steppe::schema {
class Job;
}

// Tells which node each instance of a job is tied to by its data, and why. A failed look-up prints nothing.
namespace steppe::cli {

// The section "Homes" of `job status`.
io::Task<void> show_homes(Context& context, const schema::Job& job);
// The notes of `job run`, on standard error. They also cover the groups that have yet to start.
io::Task<void> note_homes(Context& context, const schema::Job& job);

}  // namespace steppe::cli
