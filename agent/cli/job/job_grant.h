#pragma once

#include "agent/cli/core/command.h"
#include "agent/schema/job.pb.h"
#include "agent/schema/rpc.pb.h"

namespace steppe::cli {

enum class Granting : uint8_t { kShow, kCreate };

// Prints the policies and intentions that the job's text needs within its namespace, and creates them.
io::Task<Result<>> grant_rights(Context& context, const schema::Job& job, Granting granting);

io::Task<int> job_grant(Context& context, const Flags& flags);

// Creates the rights, unless the request's check of the index is going to fail.
io::Task<Result<>> grant_for_run(Context& context, const schema::JobRegisterRequest& request);

}  // namespace steppe::cli
