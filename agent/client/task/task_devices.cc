#include "agent/client/task/task_devices.h"

#include <algorithm>
#include <format>

#include "agent/client/task/task_runner.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/job.pb.h"
#include "drivers/api/container_config.h"

namespace steppe::client {
namespace {

// After a reboot, a rig's driver takes seconds for each card.
constexpr Duration kDriverPatience = std::chrono::minutes(2);

// As NVIDIA's runtime does, a container that names no card gets none.
std::string visible_nvidia_cards(const drivers::TaskConfig& config) {
  constexpr std::string_view kKey = "NVIDIA_VISIBLE_DEVICES=";
  std::string value;
  for (const auto* list : {&config.container->process.env, &config.env}) {
    for (const std::string& entry : *list) {
      if (entry.starts_with(kKey)) value = entry.substr(kKey.size());
    }
  }
  return value;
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

io::Task<TaskRunner::HookResult> TaskRunner::await_devices() {
  const std::vector<std::string> ids = devices_of(owner_.alloc(), name_);
  if (context_.devices == nullptr || (ids.empty() && !is_container())) co_return std::nullopt;
  const io::Deadline patience = io::Deadline::in(context_.loop, kDriverPatience, prepare_stop_.get_token());
  for (bool told = false;;) {
    const DeviceVerdict verdict = judge_devices(*context_.devices, ids);
    // A container may name cards in its config, by ids that are known once the cards have answered.
    if (verdict.why.empty() && (!ids.empty() || context_.devices->settled())) co_return std::nullopt;
    if (verdict.failed) co_return HookFailure{device_failure(verdict), false};
    if (context_.devices->settled() && !std::exchange(told, true))
      record(event::with_message(event::kTaskSetup, verdict.why + "; waiting for it"));
    const io::Deadline deadline = verdict.unplugged ? io::Deadline{.stop = patience.stop} : patience;
    const Result<> changed = co_await context_.devices->changed().wait(deadline);
    if (!changed.ok()) co_return HookFailure{device_failure(verdict), false};
  }
}

void TaskRunner::add_device_variables(EnvMap& variables) const {
  const std::vector<std::string> ids = devices_of(owner_.alloc(), name_);
  if (context_.devices == nullptr || driver_ == nullptr || ids.empty()) return;
  for (auto& [key, value] : context_.devices->variables(ids, driver_->capabilities().isolation))
    variables[key] = std::move(value);
}

Result<> TaskRunner::add_devices(drivers::TaskConfig& config) const {
  if (context_.devices == nullptr || !driver_->capabilities().devices) return {};
  drivers::DeviceRequest request{.reserved = devices_of(owner_.alloc(), name_)};
  if (config.container && (config.config.contains("runtime") || config.config.contains("devices"))) {
    STEPPE_TRY(const auto container, drivers::ContainerConfig::parse(config.config, driver_->name()));
    if (container.runtime == "nvidia") request.nvidia_visible = visible_nvidia_cards(config);
    for (const drivers::ContainerConfig::Device& device : container.devices) {
      if (drivers::is_cdi_name(device.host_path)) request.cdi_names.push_back(device.host_path);
    }
  }
  if (request.reserved.empty() && request.cdi_names.empty() && !request.nvidia_visible) return {};
  return context_.devices->grant(request, config);
}

}  // namespace steppe::client
