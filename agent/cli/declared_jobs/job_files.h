#pragma once

#include "agent/cli/declared_jobs/declared_job.h"

namespace steppe::cli::declared {

// Reads jobs/ and compose/. A job with secret inputs is only checked for its syntax here.
Result<Objects> read_jobs(Context& context, Folder& folder);

// Fills in `job` and `name` from the texts and secrets. The environment gives no values, so that a folder means the
// same on every computer. Blocks.
Result<> parse_job(Context& context, DeclaredJob& declared);

schema::JobSubmission submission_of(const DeclaredJob& declared);

}  // namespace steppe::cli::declared
