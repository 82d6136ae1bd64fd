#pragma once

#include <string>
#include <vector>

namespace steppe::schema {
class Job;
}

namespace steppe::model {

// Returns the errors of job_settings::errors_of(). Without those, it returns one for each group, and for the job, whose
// settings about staying together, order or health checks cannot be carried out. Requires a canonical job. Pure.
std::vector<std::string> check_group_keys(const schema::Job& job);

}  // namespace steppe::model
