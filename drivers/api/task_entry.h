#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "init/base/result.h"

namespace steppe::drivers {

// How a program of the host joins a task whose root could not run it (ExecRequest::host_program). It is started in the
// task's cgroup, and stays out of its process namespace.
struct TaskEntry {
  int pid = 0;
  uint64_t mount_namespace = 0;  // its inode, by which a reused pid is noticed
  uint64_t namespaces = 0;       // CLONE_NEW*
  uint32_t uid = 0, gid = 0;
  uint64_t capabilities = 0;
  std::vector<uint32_t> groups;

  std::string encode() const;  // the program's last argument
};

// Moves this process, which has one thread, into the task's root, and leaves it the task's user and capabilities.
Result<> enter_task(std::string_view encoded);

Result<uint64_t> mount_namespace_of(int pid);

}  // namespace steppe::drivers
