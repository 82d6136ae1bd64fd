#pragma once

#include <vector>

#include "agent/monitoring/conditions/findings.h"
#include "agent/server/names/name_clashes.h"

namespace steppe::schema {
class Allocation;
}

// Conditions about names of services that several namespaces offer, and about tasks' own health checks. Pure.
namespace steppe::conditions {

void add_name_clashes(const std::vector<server::NameClash>& clashes, Findings& out);

// Returns whether the task's own check fails. The catalogue has that check if the task or its group has a service.
bool examine_own_check(const schema::Allocation& alloc, const std::string& task, Findings& out);

}  // namespace steppe::conditions
