#pragma once

#include "agent/cli/declared_base/kind.h"

namespace steppe::cli::declared {

// Kind::write for jobs. Each is written in the first form that gives the stored job again: its Compose file, its
// submitted text, or JSON. JSON is never written for a job whose inputs may be secret.
io::Task<Result<>> export_jobs(Session& session, const Objects& jobs, Export& out);

}  // namespace steppe::cli::declared
