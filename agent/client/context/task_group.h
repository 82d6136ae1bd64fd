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

}  // namespace steppe::client
