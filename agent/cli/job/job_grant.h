#pragma once

#include "agent/cli/core/command.h"
#include "agent/schema/job.pb.h"
#include "agent/schema/rpc.pb.h"

namespace steppe::cli {

// Prints the policies and intentions that the job's text needs. Reads the flag -wide.
io::Task<Result<>> show_grants(Context& context, const Flags& flags, const schema::Job& job);

io::Task<int> job_grant(Context& context, const Flags& flags);

// Creates the rights, unless the request's check of the index is going to fail. If one would be left out, it creates
// none and fails.
io::Task<Result<>> grant_for_run(Context& context, const Flags& flags, const schema::JobRegisterRequest& request);

}  // namespace steppe::cli
