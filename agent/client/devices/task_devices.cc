#include "agent/client/devices/task_devices.h"

#include <algorithm>
#include <format>

#include "agent/schema/alloc.pb.h"
#include "agent/schema/job.pb.h"

namespace steppe::client {

std::vector<std::string> devices_of(const schema::Allocation& alloc, const std::string& task) {
  std::vector<std::string> ids;
  const auto found = alloc.allocated_resources().tasks().find(task);
  if (found == alloc.allocated_resources().tasks().end()) return ids;
  for (const schema::AllocatedDeviceResource& group : found->second.devices()) {
    for (const std::string& share : group.device_ids()) {
      const std::string_view id = drivers::device_of_share(share);
      if (!std::ranges::contains(ids, id)) ids.emplace_back(id);
    }
  }
  return ids;
}

DeviceVerdict judge_devices(const drivers::DeviceHost& host, const std::vector<std::string>& ids) {
  const std::vector<drivers::Device> devices = host.devices();
  DeviceVerdict worst;
  for (const std::string& id : ids) {
    const auto device = std::ranges::find(devices, id, &drivers::Device::id);
    if (device == devices.end()) {
      worst = {std::format("Device {} is not on this node", id), host.settled()};
    } else if (device->type == "gpu" && !device->fault.empty()) {
      worst = {std::format("GPU {} is unhealthy: {}", device->address, device->fault), device->failed};
    } else if (!device->fault.empty()) {
      worst = {.why = std::format("Device {} is unplugged", id), .unplugged = true};
    }
    if (worst.failed) break;
  }
  return worst;
}

TaskEvent device_failure(const DeviceVerdict& verdict) { return event::with_message("Device Failure", verdict.why); }

}  // namespace steppe::client
