#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "init/base/result.h"

namespace steppe::schema {
class Job;
}

namespace steppe::model {

struct JobLimits {
  int64_t max_priority = 100;
  int64_t max_count = 50000;  // allocations of one job, over all its groups
  bool memory_oversubscription = true;  // whether `memory_max` counts where the job runs
  bool exposes_registered = false;      // the job as registered has misplaced_exposes(): they are warnings
};

// All that is wrong, and all that is doubtful, in the order of the job's structure.
struct Verdict {
  std::vector<std::string> errors;
  std::vector<std::string> warnings;

  bool ok() const { return errors.empty(); }
  // Nomad's text: "2 errors occurred:\n\t* a\n\t* b\n\n"; empty when there is none. Nested lists stand in their line.
  std::string error_text() const;
  // "1 warning(s):\n\n* a"; empty when there is none.
  std::string warning_text() const;
};

// Judges a canonical job (see canonicalize.h). Pure; never stops at the first error. Whether drivers, node pools, secrets
// providers and plugins exist is not asked here.
Verdict validate(const schema::Job& job, const JobLimits& limits = {});

// A message for each check with `expose` that no Connect sidecar serves.
std::vector<std::string> misplaced_exposes(const schema::Job& job);

// What may not change between two versions of one job: namespace, id, type, parent, and whether it is periodic or
// parameterized. kInvalid with Nomad's text.
Result<> validate_update(const schema::Job& old_job, const schema::Job& new_job);

// A registration that expects the job's modify index to be `want` (0: no such job); `have`: what it is, empty without a job.
// kInvalid with Nomad's text.
Result<> check_modify_index(std::optional<uint64_t> have, uint64_t want);

// The format of Go's multierror: "1 error occurred:\n\t* text\n\n".
std::string join_errors(const std::vector<std::string>& errors);

}  // namespace steppe::model
