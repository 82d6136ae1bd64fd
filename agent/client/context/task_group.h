#pragma once

#include <cstdint>

namespace steppe::schema {
class Allocation;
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

}  // namespace steppe::client
