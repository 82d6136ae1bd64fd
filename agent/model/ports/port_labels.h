#pragma once

#include <string>
#include <vector>

namespace steppe::schema {
class Job;
class Task;
class TaskGroup;
}  // namespace steppe::schema

namespace steppe::model {

// An entry of a container's `ports` that is no label of its group's ports.
struct UndeclaredPort {
  std::string group, task, entry;
  bool stops_task = false;  // false: `ports` is not read on the task's network, or the group's count is 0
  std::string message;  // says where it is, and shows the right form

  bool operator==(const UndeclaredPort&) const = default;
};

// Takes a job as written or a canonical one. Entries with ${...} are left to the node. Pure.
std::vector<UndeclaredPort> undeclared_ports(const schema::Job& job);

// Returns the entries of a task's `ports`, as they are written.
std::vector<std::string> listed_ports(const schema::Task& task);
// Only a container with a network namespace of its own maps the ports that it lists.
bool maps_listed_ports(const schema::TaskGroup& group, const schema::Task& task);

}  // namespace steppe::model
