#pragma once

#include <string_view>

#include "agent/client/lifecycle/task_machine.h"
#include "init/base/result.h"

namespace steppe::schema {
class Allocation;
class Node;
class Task;
}  // namespace steppe::schema

// What a job says about ending and restarting a task. Pure.
namespace steppe::client {

TaskPolicy task_policy(const schema::Allocation& alloc, const schema::Task& task, const schema::Node& node,
                       Duration max_kill_timeout);

// "SIGTERM", "TERM", "sigint", "15". kInvalid otherwise.
Result<int> signal_number(std::string_view name);

}  // namespace steppe::client
