#pragma once

#include <map>
#include <string>
#include <vector>

#include "agent/cli/core/command.h"
#include "agent/compose/variable_plan.h"
#include "agent/schema/job.pb.h"
#include "agent/schema/rpc.pb.h"
#include "agent/schema/services.pb.h"

namespace steppe::cli {

// Returns, by the paths of the project's variables, which items its versions read. The job must exist.
io::Task<Result<std::map<std::string, compose::ItemUse>>> item_use_of_project(Context& context, std::string name);

// Returns whether this version's latest deployment, or one of its allocations, has failed for good.
io::Task<Result<bool>> has_version_failed(Context& context, const schema::Job& job);

// Returns the allocations that should run and have not been replaced, also those of one-off containers.
io::Task<Result<schema::AllocListReply>> project_allocations(Context& context, std::string name);

// Returns the results of the allocations' checks, by their IDs. It lacks those whose node does not answer.
io::Task<std::map<std::string, schema::AllocChecksReply>> checks_of(Context& context,
                                                                    std::vector<std::string> alloc_ids);

// Reads in one round trip what a launch asks about the project first.
io::Task<Context::ReadAhead> read_project_ahead(Context& context, const std::string& name);
// The same for what `up` asks about a project whose allocations it has left alone.
io::Task<Context::ReadAhead> read_health_ahead(Context& context, const std::string& name,
                                               const schema::AllocListReply& allocs);

}  // namespace steppe::cli
