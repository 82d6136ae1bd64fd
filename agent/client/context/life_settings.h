#pragma once

#include "init/base/clock.h"

namespace steppe::schema {
class Allocation;
class Task;
}  // namespace steppe::schema

// What a job's settings change in the policies of the runners. Pure.
namespace steppe::client {

// Whether all its tasks are meant to end, although its job goes on.
bool must_complete(const schema::Allocation& alloc);
// Whether the task may end well, and is not restarted then.
bool may_complete(const schema::Allocation& alloc, const schema::Task& task);
bool sidecars_outlive_main(const schema::Allocation& alloc);

// Zero: none.
Duration check_deadline(const schema::Allocation& alloc);
Duration kill_timeout_limit(const schema::Allocation& alloc, Duration of_node);

}  // namespace steppe::client
