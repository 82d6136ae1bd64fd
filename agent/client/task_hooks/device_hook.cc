#include "agent/client/task_hooks/device_hook.h"

#include <algorithm>
#include <format>

#include "agent/client/devices/device_choice.h"
#include "agent/client/devices/task_devices.h"
#include "agent/model/updates/verdict_policy.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/job.pb.h"
#include "drivers/api/container_config.h"
#include "init/base/text.h"

namespace steppe::client {
namespace {

// After a reboot, a rig's driver takes seconds for each card.
constexpr Duration kDeviceDriverLimit = std::chrono::minutes(2);
constexpr Duration kDeviceLookPeriod = std::chrono::seconds(2);  // no event tells of a new grant or a released lock
constexpr const char* kDeviceIdsVariable = "STEPPE_DEVICE_IDS";

std::vector<std::string> split_device_ids(std::string_view text) {
  std::vector<std::string> ids;
  for (const std::string_view id : split(text, '\n')) {
    if (!id.empty()) ids.emplace_back(id);
  }
  return ids;
}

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
  if (const auto chosen = input.hook_env.variables.find(kDeviceIdsVariable); chosen != input.hook_env.variables.end()) {
    const std::string list = "," + chosen->second + ",";
    std::erase_if(request.reserved, [&](const std::string& id) { return !list.contains("," + id + ","); });
  }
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

// For a task that asks for all devices. It runs with the healthy ones, and is restarted when those change. That needs
// no server. The file private/devices tells the next agent which ones the running attempt has.
class AllDevicesHook final : public TaskHook {
 public:
  AllDevicesHook(const TaskHookContext& context, drivers::DeviceHost& devices, TakeUpdateLock take_lock)
      : context_(context), devices_(devices), take_lock_(take_lock) {}

  io::Task<Result<HookOutput>> prepare(const TaskInput& input, std::stop_token stop) override {
    STEPPE_CO_TRY(in_use_, co_await await_enough(std::move(stop)));

    // On a full disk the task still starts, and the next agent assumes that it has the healthy ones.
    const Result<> stored = co_await context_.files.store(record_of(input), Secret(join(in_use_, "\n")));
    if (!stored.ok()) context_.logger.warn("the task's devices are not recorded", {{"error", stored.error()}});
    co_return HookOutput{.env = env_of(input)};
  }

  io::Task<HookEnv> recover(const TaskInput& input) override {
    const Result<std::string> record = co_await context_.files.read(record_of(input), Bytes::kib(64));
    in_use_ = record.ok() ? split_device_ids(*record) : choose(input).ids;
    co_return env_of(input);
  }

  io::Task<void> watch(const TaskInput& input, std::stop_token stop) override {
    // A batch job would begin its work again.
    const bool takes_more = !input.alloc->job().type().ends_with("batch");

    while (!stop.stop_requested()) {
      if (devices_.settled() && restart_without_failed()) co_return;
      if (devices_.settled() && takes_more && co_await restart_with_more(stop)) co_return;
      (void)co_await devices_.changed().wait(io::Deadline::in(context_.loop, kDeviceLookPeriod, stop));
    }
  }

  TaskEvent failure_event(const Error& error) const override { return device_failure({error.message()}); }

 private:
  static TaskFile record_of(const TaskInput& input) { return {input.name(), "private/devices"}; }

  DeviceChoice::Chosen choose(const TaskInput& input) const {
    return choice_.choose(sort_devices(*input.alloc, input.name()), devices_.devices(), context_.loop.now());
  }

  // A system job has nowhere to move, so it waits for as long as it takes.
  io::Task<Result<std::vector<std::string>>> await_enough(std::stop_token stop) {
    const MonoTime limit = context_.loop.now() + kDeviceDriverLimit;
    bool announced = false;
    while (!stop.stop_requested()) {
      const TaskInput now = context_.task.input();
      DeviceChoice::Chosen chosen = choose(now);
      const DeviceVerdict verdict = judge_devices(devices_, sort_devices(*now.alloc, now.name()).required);
      const std::string why = verdict.why.empty() ? chosen.shortage : verdict.why;
      const bool overdue = context_.loop.now() >= limit;
      if (why.empty() && (devices_.settled() || overdue)) co_return std::move(chosen.ids);

      const bool stays = verdict.why.empty() ? now.alloc->job().type() == "system" : verdict.unplugged;
      if (verdict.failed || (overdue && !stays)) co_return Error(Code::kNotFound, why);

      if (devices_.settled() && !std::exchange(announced, true))
        context_.task.emit_event(
            event::with_cause(setup_message(why + "; waiting"), {TaskCause::Kind::kWaiting, "a device", why}));
      (void)co_await devices_.changed().wait(io::Deadline::in(context_.loop, kDeviceLookPeriod, stop));
    }
    co_return Error(Code::kCancelled, "the task no longer waits for its devices");
  }

  // It does not wait for the update lock: a card that is too hot must get no more work.
  bool restart_without_failed() {
    const TaskInput now = context_.task.input();
    const std::vector<std::string> required = sort_devices(*now.alloc, now.name()).required;

    std::string reason;
    for (const std::string& id : in_use_) {
      const DeviceVerdict verdict = judge_devices(devices_, {id});
      if (std::ranges::contains(required, id) || (!verdict.failed && !verdict.unplugged)) continue;

      choice_.note_failure(id, context_.loop.now());
      reason = verdict.why;
    }
    if (reason.empty()) return false;

    context_.task.restart(reason + "; going on without it");
    return true;
  }

  io::Task<bool> restart_with_more(std::stop_token stop) {
    const TaskInput now = context_.task.input();
    std::vector<std::string> added = choose(now).ids;
    std::erase_if(added, [this](const std::string& id) { return std::ranges::contains(in_use_, id); });
    if (added.empty()) co_return false;

    Result<kernel::Fd> lock = kernel::Fd();
    if (model::honours_update_lock(*now.node, now.alloc->job()))
      lock = co_await io::run_blocking(context_.loop, [&] { return take_lock_(now.directory->root()); });
    if (!lock.ok() || stop.stop_requested()) co_return false;

    context_.task.restart(std::format("Taking device {} into use", join(added, ", ")));
    // The lock is held until the attempt has ended, so that the task begins no work that the restart would cut.
    io::Event never(context_.loop);
    (void)co_await never.wait({.stop = stop});
    co_return true;
  }

  HookEnv env_of(const TaskInput& input) const {
    const std::map<std::string, std::string> variables = devices_.variables(in_use_, input.driver.isolation);
    HookEnv env{.variables = {variables.begin(), variables.end()}};
    env.variables[kDeviceIdsVariable] = join(in_use_, ",");
    return env;
  }

  const TaskHookContext context_;
  drivers::DeviceHost& devices_;
  const TakeUpdateLock take_lock_;
  DeviceChoice choice_;
  std::vector<std::string> in_use_;  // by the present attempt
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
                                           drivers::DeviceHost* devices, TakeUpdateLock take_lock) {
  if (devices == nullptr || !may_have_devices(input)) return nullptr;
  if (!sort_devices(*input.alloc, input.name()).pools.empty())
    return std::make_unique<AllDevicesHook>(context, *devices, take_lock);
  return std::make_unique<DeviceHook>(context, *devices);
}

std::unique_ptr<TaskHook> make_device_grant_hook(const TaskInput& input, const drivers::DeviceHost* devices) {
  if (devices == nullptr || !input.driver.devices || !may_have_devices(input)) return nullptr;
  return std::make_unique<DeviceGrantHook>(*devices);
}

}  // namespace steppe::client
