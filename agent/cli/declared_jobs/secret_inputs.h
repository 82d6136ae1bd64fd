#pragma once

#include <string>

#include "agent/cli/declared_jobs/declared_job.h"

// A job's secret inputs, and the lines of a project's .env, are the items of one variable in its namespace.
namespace steppe::cli::declared {

// "steppe/inputs/JOB". No task may read it by default.
std::string inputs_path(const std::string& job_id);

// Returns no items if the variable is missing.
io::Task<Result<Inputs>> read_items(Context& context, std::string route, std::string space);

// Parses a job that has secret inputs, unless one is missing. An input that the variable lacks keeps the value of the
// job that runs.
io::Task<Result<>> parse_with_secrets(Context& context, DeclaredJob& declared);

}  // namespace steppe::cli::declared
