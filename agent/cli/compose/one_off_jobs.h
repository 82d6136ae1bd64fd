#pragma once

#include <optional>
#include <string>
#include <vector>

#include "agent/cli/core/command.h"
#include "agent/schema/rpc.pb.h"

// How commands submit, find and remove the jobs of `compose run` (agent/model/groups/one_off_job.h).
namespace steppe::cli {

// The request's job has the project's id, and only the container's group. `project` is empty if there is no job yet.
io::Task<Result<schema::JobRegisterReply>> submit_one_off(Context& context, const schema::Job& project,
                                                          schema::JobRegisterRequest request);
// The servers also delete its variable. May be repeated.
io::Task<Result<>> stop_one_off(Context& context, std::string job_id);
// Stops the one-off containers that `compose stop` names, and returns its other words.
io::Task<Result<std::vector<std::string>>> stop_named_one_offs(Context& context, const Flags& flags);

// Returns the job with a group for each one-off container among `allocs`. It is for showing, and must not be submitted.
schema::Job with_one_offs(schema::Job project, const schema::AllocListReply& allocs);
// The same, with the containers' published ports.
io::Task<Result<schema::Job>> with_one_offs(Context& context, schema::Job project,
                                            const schema::AllocListReply& allocs);
// As find_project_job(), with the one-off containers.
io::Task<Result<std::optional<schema::Job>>> find_with_one_offs(Context& context, std::string project);

// Also those that were told to stop.
io::Task<Result<schema::AllocListReply>> one_off_allocations(Context& context, std::string project);

}  // namespace steppe::cli
