#pragma once

#include <set>

#include "agent/endpoint/identity.h"
#include "agent/schema/job.pb.h"

namespace steppe::rights {

// Returns the keys and variables that a task's templates and `secret` blocks read, as far as the job's text shows. It
// follows names through `printf`, `print`, variables, and `env` of what the job itself sets. Pure.
std::set<endpoint::Right> reads_of(const schema::Job& job, const schema::TaskGroup& group, const schema::Task& task);

}  // namespace steppe::rights
