// The client's part in devices: it tells the servers of them, and ends or restarts the tasks of those that change.
#include <algorithm>

#include "agent/client/client.h"
#include "agent/client/devices/node_devices.h"
#include "agent/client/devices/task_devices.h"
#include "agent/model/node_class.h"
#include "agent/schema/node.pb.h"
#include "drivers/api/device_host.h"

namespace steppe::client {

// A node that registers without its cards loses its system jobs' allocations, so it waits for them. Not for long: the
// servers wait for its heartbeat.
io::Task<void> Client::await_devices() {
  if (config_.devices == nullptr) co_return;
  const io::Deadline deadline = io::Deadline::in(loop_, std::chrono::seconds(5), scope_.token());
  while (!config_.devices->settled()) {
    if (!(co_await config_.devices->changed().wait(deadline)).ok()) break;
  }
  act_on_devices();
  scope_.spawn(watch_devices());
}

io::Task<void> Client::watch_devices() {
  do {
    act_on_devices();
  } while ((co_await config_.devices->changed().wait({.stop = scope_.token()})).ok());
}

void Client::fill_devices(schema::Node& node) const {
  if (config_.devices == nullptr) return;
  show_devices(config_.devices->devices(), node);
  for (const auto& [key, value] : config_.devices->attributes()) (*node.mutable_attributes())[key] = value;
  *node.mutable_events() = context_->node->events();
  node.set_computed_class(model::computed_class(node));
}

void Client::act_on_devices() {
  const std::vector<drivers::DeviceNews> news = config_.devices->take_news();
  auto node = std::make_shared<schema::Node>(*context_->node);
  fill_devices(*node);
  for (const drivers::DeviceNews& one : news) add_device_event(one, loop_.wall(), *node);
  std::string listed = node->computed_class();
  for (const drivers::Device& device : config_.devices->devices()) listed += '\n' + device.id + device.fault;
  if (std::exchange(devices_listed_, listed) != listed || !news.empty()) {
    context_->node = std::move(node);
    node_changed_.set();
  }
  for (const auto& [id, alloc] : allocs_) {
    for (const std::unique_ptr<TaskRunner>& task : alloc->tasks()) {
      const std::vector<std::string> held = devices_of(alloc->alloc(), task->name());
      // A task that has not started yet checks its devices itself.
      if (held.empty() || (task->snapshot().state() != "running" && task->snapshot().phase != TaskPhase::kStarting))
        continue;
      // The device hook restarts a task that can do without a device.
      const std::vector<std::string> required = sort_devices(alloc->alloc(), task->name()).required;
      if (DeviceVerdict verdict = judge_devices(*config_.devices, required); verdict.failed) {
        if (!task->snapshot().asked.kill)
          task->kill(device_failure(verdict), TaskMachine::KillMode::kNoDelay, TaskMachine::KillMeaning::kFail);
        continue;
      }
      for (const drivers::DeviceNews& one : news) {
        if (one.restart_tasks && std::ranges::contains(held, one.id)) task->restart(one.message);
      }
    }
  }
}

}  // namespace steppe::client
