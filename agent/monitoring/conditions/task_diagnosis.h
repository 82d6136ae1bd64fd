#pragma once

#include <optional>
#include <string>

#include "agent/monitoring/conditions/findings.h"

namespace steppe::schema {
class Allocation;
}

// Reads a task's events. `task` is a key of the allocation's task states.
namespace steppe::conditions {

// Why the task's last attempt ended or did not start. Absent if it never failed, or was last ended on purpose.
std::optional<Diagnosis> why_task_failed(const schema::Allocation& alloc, const std::string& task);

// What a pending task waits for, if it has said so.
std::optional<Diagnosis> why_task_waits(const schema::Allocation& alloc, const std::string& task);

// An item that a template printed although its variable lacked it, unless the task was told of a change since.
std::optional<Diagnosis> missing_item(const schema::Allocation& alloc, const std::string& task);

// Why a deployment counted the allocation as unhealthy. It may have been stopped since.
std::optional<Diagnosis> why_unhealthy(const schema::Allocation& alloc);

}  // namespace steppe::conditions
