#pragma once

#include <string>
#include <vector>

#include "agent/client/lifecycle/task_event.h"
#include "drivers/api/device_host.h"

namespace steppe::schema {
class Allocation;
}

namespace steppe::client {

// The ids of the devices that the scheduler has given a task, each once.
std::vector<std::string> devices_of(const schema::Allocation& alloc, const std::string& task);

// The same devices, by whether the task can do without some of them.
struct TaskDevices {
  // What one request for all devices has got.
  struct Pool {
    std::string name;
    size_t least = 1;
    std::vector<std::string> ids;
  };
  std::vector<std::string> required;
  std::vector<Pool> pools;
};
TaskDevices sort_devices(const schema::Allocation& alloc, const std::string& task);

struct DeviceVerdict {
  std::string why;         // empty: all can be used
  bool failed = false;     // the task has to move
  bool unplugged = false;  // the node decides for how long the task waits
};
DeviceVerdict judge_devices(const drivers::DeviceHost& host, const std::vector<std::string>& ids);

TaskEvent device_failure(const DeviceVerdict& verdict);

}  // namespace steppe::client
