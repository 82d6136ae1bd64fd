#pragma once

#include <vector>

#include "agent/cli/core/command.h"

namespace steppe::schema {
class Job;
}

namespace steppe::cli {

void add_ingress_commands(std::vector<Command>& all);

// Prints the HTTPS addresses of a job that has just been run, and why one is not served. It waits a little for their
// certificates. It prints nothing for a job that asks for no name, and for one whose tags another proxy reads.
// Returns false if a route is refused, or another namespace has one of the names.
io::Task<bool> tell_addresses(Context& context, const schema::Job& job, uint64_t job_modify_index);

}  // namespace steppe::cli
