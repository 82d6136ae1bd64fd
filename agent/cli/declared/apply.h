#pragma once

#include <optional>

#include "agent/cli/declared/plan.h"
#include "init/base/clock.h"

namespace steppe::cli::declared {

// Writes in the plan's order, and stops at the first error. kExists if an object has changed since the plan. Wherever
// it is interrupted, the record has all that was created.
io::Task<Result<>> apply_plan(Session& session, const Declarations& folder, const Plan& plan);

// Waits for every declared object, changed or not. The error names each one that has failed or is not ready in time.
// Without a timeout it looks once, and names only what the plan knew to have failed.
io::Task<Result<>> await_health(Session& session, const Plan& plan, std::optional<Duration> timeout);

}  // namespace steppe::cli::declared
