#pragma once

#include <string>
#include <vector>

#include "agent/cli/declared_jobs/declared_job.h"

// What a plan says about a job that changes. The jobs are those of the servers' verdict. Pure.
namespace steppe::cli::declared {

struct Secrecy {
  // A function may have encoded a secret input. So only numbers, and values that `texts` has literally, are shown.
  bool has_secret_inputs = false;
  std::string texts;
  Inputs values;
};

// The diff of `job plan` in the job file's words, without values that may be secret.
Result<std::vector<std::string>> job_difference(const schema::Job& before, const schema::Job& after,
                                                const Secrecy& secrecy);

// Which tasks start, stop and restart. `before` has no groups if nothing runs.
std::vector<std::string> effects_on_tasks(const schema::Job& before, const schema::Job& after);

}  // namespace steppe::cli::declared
