#include "agent/client/devices/task_devices.h"

#include <algorithm>
#include <format>

#include "agent/model/devices/device_asks.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/job.pb.h"

namespace steppe::client {
namespace {

std::vector<TaskDevices::Pool> empty_pools_of(const schema::Allocation& alloc, const std::string& task_name) {
  std::vector<TaskDevices::Pool> pools;
  for (const schema::TaskGroup& group : alloc.job().task_groups()) {
    if (group.name() != alloc.task_group()) continue;

    for (const schema::Task& task : group.tasks()) {
      if (task.name() != task_name) continue;
      for (const schema::RequestedDevice& ask : task.resources().devices()) {
        if (model::asks_for_all(task, ask)) pools.push_back({ask.name(), std::max<size_t>(ask.count(), 1), {}});
      }
    }
  }
  return pools;
}

}  // namespace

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

TaskDevices sort_devices(const schema::Allocation& alloc, const std::string& task) {
  TaskDevices out{.required = devices_of(alloc, task)};
  if (out.required.empty()) return out;

  out.pools = empty_pools_of(alloc, task);
  std::vector<std::string> pooled;
  for (TaskDevices::Pool& pool : out.pools) {
    for (const schema::AllocatedDeviceResource& group : alloc.allocated_resources().tasks().at(task).devices()) {
      if (!model::device_name_matches(pool.name, {group.vendor(), group.type(), group.name()})) continue;
      for (const std::string& share : group.device_ids())
        pooled.push_back(pool.ids.emplace_back(drivers::device_of_share(share)));
    }
  }
  std::erase_if(out.required, [&](const std::string& id) { return std::ranges::contains(pooled, id); });
  return out;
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
