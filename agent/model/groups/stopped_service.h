#pragma once

namespace steppe::schema {
class Allocation;
class Job;
class Task;
class TaskGroup;
}  // namespace steppe::schema

// How the service of a Compose project ends, and what it leaves (decision 0530). Pure.
namespace steppe::model {

// With Docker's life cycle, a group's `restart` without attempts makes a program's failure final, although its task has
// a block with some. That one then covers failed starts and ended leases, and on an edge node all failures.
bool ends_at_failure(const schema::Job& job, const schema::TaskGroup& group, const schema::Task& task);

// Whether a lower count, as from `compose stop`, has stopped an allocation whose writable layers the next one of its
// name is to take over. `job` is the allocation's.
bool leaves_layers(const schema::Job& job, const schema::Allocation& alloc);

}  // namespace steppe::model
