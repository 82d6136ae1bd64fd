#pragma once

#include <string>
#include <vector>

#include "agent/cli/declared_jobs/declared_job.h"

namespace steppe::cli::declared {

struct JobComparison {
  schema::Job wanted;  // with the cluster's default pool and priority
  bool is_same = false;  // whether or not it is stopped
  std::vector<std::string> notes;
};

// Gives `declared.job` the scaled counts and pinned digests of the stored job, and compares the two.
io::Task<Result<JobComparison>> compare_with_stored(Context& context, DeclaredJob& declared, const schema::Job& stored);

// The sources of the job's uploaded files, and its pushed images.
std::vector<std::string> content_of(const schema::Job& job);

io::Task<Result<>> plan_job(Session& session, Change& change);

}  // namespace steppe::cli::declared
