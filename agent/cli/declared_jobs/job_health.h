#pragma once

#include <string>

#include "agent/cli/declared_base/kind.h"

namespace steppe::cli::declared {

// Kind::pending for jobs. A service must be deployed, run and pass its checks, and a batch job must complete. The runs
// of a periodic or parameterized job do not count.
io::Task<Result<std::string>> job_pending(Session& session, const Object& wanted);

}  // namespace steppe::cli::declared
