#pragma once

#include "agent/client/services/service_registry.h"
#include "agent/services/catalog/consul/outside_check.h"

namespace steppe::client {

// Runs a check that was registered through Consul's API, as that of a job is run.
io::Task<consul::CheckResult> probe_outside(ServiceRegistry& registry, const consul::CheckDefinition& definition,
                                            io::Deadline deadline);

}  // namespace steppe::client
