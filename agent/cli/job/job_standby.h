#pragma once

#include "agent/cli/core/context.h"
#include "agent/schema/standby.pb.h"

namespace steppe::cli {

io::Task<int> job_home_copy(Context& context, const Flags& flags);
io::Task<int> job_home_failover(Context& context, const Flags& flags);

// For `job home list`, of the job that its first word names.
io::Task<schema::StandbyReply> standbys_of_job(Context& context, const Flags& flags);
void print_standbys(Context& context, const schema::StandbyReply& reply);

}  // namespace steppe::cli
