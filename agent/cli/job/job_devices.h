#pragma once

#include <vector>

#include "agent/cli/core/command.h"
#include "agent/schema/fleets.pb.h"

// `job devices`, `job hold` and `job release`.
namespace steppe::cli {

std::vector<Command> job_device_rows();

// kNotFound also from Nomad, which lacks the route.
io::Task<Result<schema::JobDevices>> fetch_devices(Context& context, JobName job);
// Prints the rules, how many devices run each version, and the first few that need attention.
void show_fleet(Context& context, const schema::JobDevices& devices);

}  // namespace steppe::cli
