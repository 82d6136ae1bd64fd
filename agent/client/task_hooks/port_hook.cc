#include "agent/client/task_hooks/port_hook.h"

#include <algorithm>
#include <format>
#include <set>

#include "agent/client/containers/network_specs.h"
#include "agent/client/containers/silent_ports.h"
#include "agent/client/context/task_group.h"
#include "agent/model/groups/private_ports.h"
#include "agent/model/ports/port_labels.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/job.pb.h"
#include "init/io/wait.h"

namespace steppe::client {
namespace {

constexpr Duration kFirstPortLook = std::chrono::seconds(5), kLongestPortPause = std::chrono::minutes(1);
// A program that listens nowhere yet gets this long to start.
constexpr Duration kTimeToListen = std::chrono::seconds(20);

// In a network that a group's tasks share, one task reports on a port: the one that lists it, or the first main task.
bool reports_on_shared_port(const TaskInput& input, const std::string& label) {
  const auto& tasks = group_of(*input.alloc)->tasks();
  auto reporter = std::ranges::find_if(
      tasks, [&](const schema::Task& task) { return std::ranges::contains(model::listed_ports(task), label); });
  if (reporter == tasks.end()) reporter = std::ranges::find(tasks, false, &schema::Task::has_lifecycle);
  return reporter != tasks.end() && reporter->name() == input.name();
}

// The labels that the task's events still name as silent, after the agent has restarted.
std::set<std::string> reported_ports(const TaskInput& input) {
  std::set<std::string> labels;
  const auto state = input.alloc->task_states().find(input.name());
  if (state == input.alloc->task_states().end()) return labels;

  for (const schema::TaskEvent& event : state->second.events()) {
    const TaskCause cause = TaskCause::read_from(event.details());
    if (cause.kind == TaskCause::Kind::kPortSilent) labels.insert(cause.subject);
    if (cause.kind == TaskCause::Kind::kPortListens) labels.erase(cause.subject);
    if (event.type() == event::kStarted) labels.clear();
  }
  return labels;
}

class PortHook final : public TaskHook {
 public:
  PortHook(const TaskHookContext& context, NodeNetworks& networks) : context_(context), networks_(networks) {}

  io::Task<Result<HookOutput>> prepare(const TaskInput& input, std::stop_token) override {
    reported_.clear();
    if (input.container) exposed_ = input.container->process.exposed_ports;
    co_return HookOutput();
  }

  io::Task<HookEnv> recover(const TaskInput& input) override {
    reported_ = reported_ports(input);
    co_return HookEnv();
  }

  io::Task<void> watch(const TaskInput& input, std::stop_token stop) override {
    const Watched watched = watched_ports(input);
    std::vector<MappedPort> silent = watched.own;

    for (Duration age{}; !silent.empty();) {
      const Duration pause = std::clamp(age, kFirstPortLook, kLongestPortPause);
      const Result<> slept = co_await io::sleep_for(context_.loop, pause, stop);
      if (!slept.ok()) co_return;
      age += pause;

      const Result<kernel::Fd> space = networks_.network_namespace(watched.network_id);
      if (!space.ok()) co_return;
      const auto listeners = co_await io::run_blocking(context_.loop, [&space] { return listeners_in(*space); });
      if (stop.stop_requested()) co_return;
      if (!listeners.ok()) co_return context_.logger.debug("ports are not watched", {{"error", listeners.error()}});

      std::erase_if(silent, [&](const MappedPort& port) {
        return !report(port, why_silent(port, watched.all, *listeners, exposed_), age);
      });
    }
  }

 private:
  struct Watched {
    std::string network_id;
    std::vector<MappedPort> all = {}, own = {};
  };

  Watched watched_ports(const TaskInput& input) const {
    const std::string own_network = container_network_id(input.alloc->id(), input.name());
    const bool is_shared = !networks_.network_namespace(own_network).ok();
    Watched out{is_shared ? input.alloc->id() : own_network};

    // These keys take a container's ports elsewhere, and so does a driver that ignores the group's network.
    const auto& config = input.task->config();
    if (config.contains("port_map") || (is_shared && config.contains("network_mode"))) return out;
    if (is_shared && (!input.driver.network_namespace || !networks_.network_namespace(out.network_id).ok())) return out;

    const std::vector<std::string> listed = model::listed_ports(*input.task);
    for (const schema::AllocatedPortMapping& port : input.alloc->allocated_resources().shared().ports()) {
      if (!is_shared && !std::ranges::contains(listed, port.label())) continue;
      if (model::is_image_port(*group_of(*input.alloc), port.label())) continue;

      const bool has_to = port.to() > 0;
      out.all.push_back({port.label(), static_cast<uint16_t>(has_to ? port.to() : port.value()), has_to});
      if (!is_shared || reports_on_shared_port(input, port.label())) out.own.push_back(out.all.back());
    }
    return out;
  }

  // Returns whether the port is still silent.
  bool report(const MappedPort& port, const std::optional<SilentPort>& silent, Duration age) {
    if (!silent && reported_.erase(port.label) != 0) {
      context_.task.emit_event(
          event::with_cause(driver_message(std::format("port \"{}\" has a listener now", port.label)),
                            {TaskCause::Kind::kPortListens, port.label}));
    }

    if (silent && (silent->listens_elsewhere || age >= kTimeToListen) && reported_.insert(port.label).second) {
      const std::string likely_to = silent->likely_to == 0 ? "" : std::to_string(silent->likely_to);
      context_.task.emit_event(
          event::with_cause(driver_message(silent->message), {TaskCause::Kind::kPortSilent, port.label, likely_to}));
    }
    return silent.has_value();
  }

  const TaskHookContext context_;
  NodeNetworks& networks_;
  std::vector<uint16_t> exposed_;
  std::set<std::string> reported_;  // by label
};

}  // namespace

std::unique_ptr<TaskHook> make_port_hook(const TaskHookContext& context, const TaskInput& input,
                                         NodeNetworks* networks) {
  if (networks == nullptr || input.alloc->allocated_resources().shared().ports().empty()) return nullptr;
  return std::make_unique<PortHook>(context, *networks);
}

}  // namespace steppe::client
