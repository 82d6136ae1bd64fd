#pragma once

#include <map>
#include <string>
#include <vector>

#include "agent/client/devices/task_devices.h"

namespace steppe::client {

// Chooses the devices that a task runs with, among those of its requests for all devices. Each change costs the task a
// restart, so a device that fails again within an hour of its rest's end rests longer: not at all at first, then 5
// minutes, and twice as long each time up to an hour. Pure.
class DeviceChoice {
 public:
  struct Chosen {
    std::vector<std::string> ids;  // with the required ones
    std::string shortage;  // not empty: a request has fewer than its count
  };
  // Takes a resting device only if its request would have too few without.
  Chosen choose(const TaskDevices& given, const std::vector<drivers::Device>& present, MonoTime now) const;

  void note_failure(const std::string& id, MonoTime now);

 private:
  struct Rest {
    Duration length{};
    MonoTime until;
  };
  std::map<std::string, Rest> rests_;
};

}  // namespace steppe::client
