#pragma once

#include <optional>

#include "agent/schema/job.pb.h"

// Only a project's job records which files its binds were last sent, and which folders it has (decision 0460). If a
// one-off container changes either, the job gets a group without allocations that names them. Pure.
namespace steppe::compose {

// `one_off` has the project's id and settings, and only the container's group. `project` is empty if there is no job, and
// the result is then a stopped one. Returns nothing if the project's job can stay as it is.
std::optional<schema::Job> with_sent_files(const schema::Job& project, const schema::Job& one_off);

bool is_record_of_files(const schema::TaskGroup& group);
// Whether the group is such a record, of a bind that no group of `wanted` has.
bool is_needed_record(const schema::TaskGroup& group, const schema::Job& wanted);

// Whether `after` names a seed that `before` does not.
bool has_new_seeds(const schema::Job& before, const schema::Job& after);
// A changed setting of the job may replace all tasks, or run migrations again. So `job` gets those of `running`, except
// for the ones that record where data is.
void keep_job_settings(const schema::Job& running, schema::Job& job);

}  // namespace steppe::compose
