#pragma once

#include <string>
#include <string_view>

namespace steppe::schema {
class Job;
}

// The container of `compose run` is a batch job with one group, and a child of its project's job (decision 0592). Pure.
namespace steppe::model {

// In kJobFeaturesAttribute: the node puts such a job on its project's networks.
inline constexpr const char* kOneOffFeature = "one-off";

// Returns "PROJECT/run-NAME". The container's group and task have that name.
std::string one_off_job_id(std::string_view project, std::string_view name);
bool is_one_off_job(const schema::Job& job);
// The id after which the job's networks and binds are named: its parent's for a one-off container, else its own.
const std::string& project_of(const schema::Job& job);

// Takes a project's job with only the container's group, and returns the child to submit.
schema::Job as_one_off_job(schema::Job job);

}  // namespace steppe::model
