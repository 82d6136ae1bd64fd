#pragma once

#include "agent/cli/declared_jobs/declared_job.h"

namespace steppe::cli::declared {

// Kind::declare. It reads the job's secret inputs, and compares a project's binds with what was sent.
io::Task<Result<>> declare_job(Session& session, const Object& wanted, schema::FolderObject& out);

// Kind::plan. It words the servers' verdict.
io::Task<Result<>> plan_job(Session& session, Change& change);

}  // namespace steppe::cli::declared
