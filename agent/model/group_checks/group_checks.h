#pragma once

#include <string>
#include <vector>

namespace steppe::schema {
class Job;
}

namespace steppe::model {

// Returns an error for each group, and for the job, whose meta keys about staying together, order or health checks are
// wrong. Requires a canonical job. Pure.
std::vector<std::string> check_group_keys(const schema::Job& job);

}  // namespace steppe::model
