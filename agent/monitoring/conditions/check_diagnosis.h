#pragma once

#include <map>
#include <string>
#include <string_view>

#include "agent/monitoring/conditions/findings.h"

namespace steppe::schema {
class Allocation;
class CheckState;
class ServiceInstance;
class TaskGroup;
}  // namespace steppe::schema

namespace steppe::conditions {

// Whether the group has only containers, each on a bridge, and none of them lists the port in `ports`.
bool is_unpublished(const schema::TaskGroup& group, const std::string& label);
Diagnosis unpublished_port(const std::string& label);

Diagnosis why_check_fails(const schema::Allocation& alloc, const schema::TaskGroup& group,
                          const schema::CheckState& check);

// The mapped ports behind which a running task's node has found no listener, by label.
std::map<std::string, Diagnosis> silent_ports(const schema::Allocation& alloc, const std::string& task);

}  // namespace steppe::conditions
