#pragma once

#include <optional>
#include <vector>

#include "agent/client/context/alloc_dir.h"
#include "agent/client/lifecycle/alloc_machine.h"
#include "agent/client/lifecycle/download_meter.h"
#include "agent/client/lifecycle/health_machine.h"
#include "agent/client/store/state_store.h"

namespace steppe::schema {
class Node;
}

// What the servers' picture of an allocation says to its runner. Pure.
namespace steppe::client {

bool desired_to_run(const schema::Allocation& alloc);
// Whether this node has reported more of it than "pending".
bool seen_running(const schema::Allocation& alloc);
// What the task waits for of another group, or "".
std::string awaited_group(const TaskSnapshot& task);

// Of the tasks of its group, in their order.
std::vector<TaskRole> task_roles(const schema::Allocation& alloc);
std::vector<AllocDir::TaskSpec> task_specs(const schema::Allocation& alloc);

// How long it may run; 0: as long as it likes.
Duration run_limit(const schema::Allocation& alloc);
// Of its deployment, or without one of its `migrate` block, for drains. Absent: nobody asks for its health.
std::optional<HealthPolicy> health_policy(const schema::Allocation& alloc);

// Stands in for a task's record that the store has lost.
StoredTask guess_from_server(const schema::Allocation& alloc, const std::string& task);

DownloadPace download_pace(const schema::Allocation& alloc, const schema::Node& node);

}  // namespace steppe::client
