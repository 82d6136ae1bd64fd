#pragma once

#include "agent/cli/declared/plan.h"
#include "init/base/clock.h"

namespace steppe::cli::declared {

// Counts the declared objects that exist as made by this folder.
void adopt_objects(Plan& plan);

// Writes in the plan's order, and stops at the first error. kExists if an object has changed since the plan. Wherever
// it is interrupted, the record has all that was created.
io::Task<Result<>> apply_plan(Session& session, Plan& plan);

// Waits for every declared object, changed or not. The error names each one that has failed or is not ready in time.
io::Task<Result<>> await_health(Session& session, const Plan& plan, Duration timeout);

}  // namespace steppe::cli::declared
