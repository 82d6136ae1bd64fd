#pragma once

#include "agent/cli/declared_base/kind.h"

namespace steppe::cli::declared {

// A Compose project is a job with other files, so replacing the one by the other prunes nothing.
Kind job_kind();

// What `job grant` gives a job by a team's token. An administrator's grants are policies. It comes before job_kind().
Kind grant_kind();

}  // namespace steppe::cli::declared
