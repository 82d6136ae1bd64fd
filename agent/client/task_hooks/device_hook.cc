#include "agent/client/task_hooks/device_hook.h"

#include <algorithm>

#include "agent/client/devices/task_devices.h"
#include "agent/schema/job.pb.h"
#include "drivers/api/container_config.h"

namespace steppe::client {
namespace {

// After a reboot, a rig's driver takes seconds for each card.
constexpr Duration kDeviceDriverLimit = std::chrono::minutes(2);

bool may_have_devices(const TaskInput& input) {
  return input.is_container() || !devices_of(*input.alloc, input.name()).empty();
}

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

drivers::DeviceRequest device_request(const TaskInput& input, const drivers::TaskConfig& task) {
  drivers::DeviceRequest request{.reserved = devices_of(*input.alloc, input.name())};
  if (!task.container) return request;

  const drivers::ContainerConfig& config = *task.container->config;
  if (config.runtime == "nvidia") request.nvidia_visible = visible_nvidia_cards(task);
  for (const drivers::ContainerConfig::Device& device : config.devices) {
    if (drivers::is_cdi_name(device.host_path)) request.cdi_names.push_back(device.host_path);
  }
  return request;
}

class DeviceHook final : public TaskHook {
 public:
  DeviceHook(const TaskHookContext& context, drivers::DeviceHost& devices) : context_(context), devices_(devices) {}

  io::Task<Result<HookOutput>> prepare(const TaskInput& input, std::stop_token stop) override {
    const std::vector<std::string> ids = devices_of(*input.alloc, input.name());
    const io::Deadline limit = io::Deadline::in(context_.loop, kDeviceDriverLimit, stop);
    bool announced = false;
    while (true) {
      // A container may name cards in its config, by ids that are known once the cards have answered.
      const DeviceVerdict verdict = judge_devices(devices_, ids);
      if (verdict.why.empty() && (!ids.empty() || devices_.settled())) co_return HookOutput{.env = env_of(input)};

      // The task is not tried again here: it has to move.
      const Error failure(Code::kNotFound, verdict.why);
      if (verdict.failed) co_return failure;

      if (devices_.settled() && !std::exchange(announced, true))
        context_.task.emit_event(event::with_cause(setup_message(verdict.why + "; waiting for it"),
                                                   {TaskCause::Kind::kWaiting, "a device", verdict.why}));
      const Result<> changed = co_await devices_.changed().wait(verdict.unplugged ? io::Deadline{.stop = stop} : limit);
      if (!changed.ok()) co_return failure;
    }
  }

  io::Task<HookEnv> recover(const TaskInput& input) override { co_return env_of(input); }

  TaskEvent failure_event(const Error& error) const override { return device_failure({error.message()}); }

 private:
  HookEnv env_of(const TaskInput& input) const {
    const std::vector<std::string> ids = devices_of(*input.alloc, input.name());
    if (ids.empty()) return {};

    const std::map<std::string, std::string> variables = devices_.variables(ids, input.driver.isolation);
    return {.variables = {variables.begin(), variables.end()}};
  }

  const TaskHookContext context_;
  drivers::DeviceHost& devices_;
};

class DeviceGrantHook final : public TaskHook {
 public:
  explicit DeviceGrantHook(const drivers::DeviceHost& devices) : devices_(devices) {}

  io::Task<Result<HookOutput>> prepare(const TaskInput& input, std::stop_token) override {
    const TaskEnv env = input.env();
    const std::vector<std::string> variables = env.list();
    drivers::TaskConfig task{.env = variables, .host_env = env.host_list(), .container = input.container};
    const drivers::DeviceRequest request = device_request(input, task);
    if (request.reserved.empty() && request.cdi_names.empty() && !request.nvidia_visible) co_return HookOutput();

    // A library is not mounted where the job has a volume.
    for (const schema::VolumeMount& mount : input.task->volume_mounts())
      task.mounts.push_back({.destination = env.replace(mount.destination())});
    STEPPE_CO_TRY_VOID(devices_.grant(request, task));
    task.mounts.erase(task.mounts.begin(), task.mounts.begin() + input.task->volume_mounts_size());

    HookOutput output{.mounts = std::move(task.mounts), .devices = std::move(task.devices)};
    for (const std::string& entry : task.env) {
      const size_t equals = entry.find('=');
      if (!std::ranges::contains(variables, entry))
        output.process_env[entry.substr(0, equals)] = entry.substr(equals + 1);
    }
    co_return output;
  }

  TaskEvent failure_event(const Error& error) const override { return driver_failure(error); }

 private:
  const drivers::DeviceHost& devices_;
};

}  // namespace

std::unique_ptr<TaskHook> make_device_hook(const TaskHookContext& context, const TaskInput& input,
                                           drivers::DeviceHost* devices) {
  if (devices == nullptr || !may_have_devices(input)) return nullptr;
  return std::make_unique<DeviceHook>(context, *devices);
}

std::unique_ptr<TaskHook> make_device_grant_hook(const TaskInput& input, const drivers::DeviceHost* devices) {
  if (devices == nullptr || !input.driver.devices || !may_have_devices(input)) return nullptr;
  return std::make_unique<DeviceGrantHook>(*devices);
}

}  // namespace steppe::client
