#pragma once

#include <cstdint>

#include "init/base/clock.h"

namespace steppe::schema {
class Allocation;
class Node;
class Task;
class TaskGroup;
}  // namespace steppe::schema

namespace steppe::client {

// The group of an alloc in its job; null when the job has no such group.
const schema::TaskGroup* group_of(const schema::Allocation& alloc);
// The group's ephemeral_disk, at least 10 MiB; Nomad's default without one.
uint64_t disk_limit_mb(const schema::Allocation& alloc);

// Whether its tasks are done when they have ended well, although its job goes on. It then stays, and counts as running.
bool stays_when_completed(const schema::Allocation& alloc);
// Whether such an allocation has come with the states of tasks that have completed, on this node or another.
bool has_completed(const schema::Allocation& alloc);

// The detail of a task's last event while it waits for another group. Its value is for people.
inline constexpr const char* kWaitsForGroup = "waits_for_group";

// Whether all its tasks are meant to end, although its job goes on.
bool must_complete(const schema::Allocation& alloc);
// Whether the task may end well, and is not restarted then.
bool may_complete(const schema::Allocation& alloc, const schema::Task& task);
// Whether the task is not restarted after its program has failed, whatever its own `restart` block says.
bool is_failure_final(const schema::Allocation& alloc, const schema::Task& task, const schema::Node& node);
bool sidecars_outlive_main(const schema::Allocation& alloc);

// Zero: none.
Duration check_deadline(const schema::Allocation& alloc);
Duration kill_timeout_limit(const schema::Allocation& alloc, Duration of_node);

// Whether the node should spare its link to the servers what they do not need.
bool has_metered_link(const schema::Node& node);

}  // namespace steppe::client
