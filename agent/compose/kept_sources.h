#pragma once

#include <optional>
#include <string_view>

#include "agent/compose/pasted_file.h"
#include "agent/compose/variable_plan.h"

// The variable nomad/jobs/PROJECT/~source has the Compose file and .env of a project's latest job files, so that the
// editor finds them after a revert too (decision 0596). The newest has the items Compose, Env and Job, which is a
// checksum of its job file. The earlier ones have Compose__2 and so on. Pure.
namespace steppe::compose {

// Returns the items with `source` as the newest. `deployed_file` is the job file that it replaces, whose source is the
// last to be dropped. Returns none if `source` alone is too large.
Items keep_source(const Items& kept, const PastedFile& source, std::string_view job_file,
                  std::string_view deployed_file = {});

// Returns the source of this job file, without a name. A source that has no checksum is taken for that of any.
std::optional<PastedFile> kept_source(const Items& kept, std::string_view job_file);

}  // namespace steppe::compose
