#include "agent/monitoring/conditions/check_diagnosis.h"

#include <algorithm>
#include <format>

#include "agent/monitoring/causes/reported_causes.h"
#include "agent/monitoring/conditions/steps.h"
#include "agent/schema/alloc.pb.h"
#include "agent/schema/services.pb.h"

namespace steppe::conditions {
namespace {

bool may_publish(const schema::Task& task, const std::string& label) {
  if (task.driver() != "docker" && task.driver() != "podman") return true;

  const auto& config = task.config();
  if (config.contains("port_map")) return true;
  if (config.contains("network_mode") && config.at("network_mode").text() != "bridge") return true;
  return config.contains("ports") && std::ranges::any_of(config.at("ports").list().items(), [&](const auto& port) {
           return port.text() == label || port.text().contains("${");
         });
}

// Adds what the job says about the port at which nothing answers.
void explain_refusal(const schema::TaskGroup& group, const schema::AllocatedPortMapping& port, Diagnosis& out) {
  if (is_unpublished(group, port.label())) {
    const Diagnosis unpublished = unpublished_port(port.label());
    out.cause += "; " + unpublished.cause;
    out.next_step = unpublished.next_step;
  } else if (port.to() > 0 && port.to() != port.value()) {
    out.cause += std::format("; port \"{}\" has `to = {}`, and nothing answers there", port.label(), port.to());
    out.next_step =
        "set `to` to the port that the program listens on, and let it listen on 0.0.0.0; in a Compose file, that "
        "is the port in the service's label";
  } else {
    out.next_step = std::format("let the program listen on the port in $NOMAD_PORT_{}", as_prose(port.label()));
  }
}

}  // namespace

bool is_unpublished(const schema::TaskGroup& group, const std::string& label) {
  const auto is_shared = [](const auto& network) { return !network.mode().empty() && network.mode() != "host"; };
  if (std::ranges::any_of(group.networks(), is_shared)) return false;
  return std::ranges::none_of(group.tasks(), [&](const schema::Task& task) { return may_publish(task, label); });
}

Diagnosis unpublished_port(const std::string& label) {
  return {std::format("port \"{}\" is not published, because no task lists it in `ports`", label),
          std::format("add `ports = [\"{}\"]` to the task's `config` block", as_prose(label))};
}

std::map<std::string, Diagnosis> silent_ports(const schema::Allocation& alloc, const std::string& task) {
  std::map<std::string, Diagnosis> ports;
  const schema::TaskState& state = alloc.task_states().at(task);
  if (state.state() != "running") return ports;

  for (const schema::TaskEvent& event : state.events()) {
    const schema::TaskCause cause = cause_of(event);
    if (event.type() == "Started") ports.clear();
    if (cause.kind == schema::TaskCause::Kind::kPortListens) ports.erase(cause.subject);
    if (cause.kind != schema::TaskCause::Kind::kPortSilent) continue;

    std::string step =
        "wait if the program is still starting. Otherwise let it listen on 0.0.0.0, and set the port's `to` to the "
        "number that it listens on";
    if (!cause.reason.empty())
      step = std::format("set `to = {}` in the block `port \"{}\"`", as_prose(cause.reason), as_prose(cause.subject));
    ports[cause.subject] = {event_text(event), step, alloc.id()};
  }
  return ports;
}

Diagnosis why_check_fails(const schema::Allocation& alloc, const schema::TaskGroup& group,
                          const schema::CheckState& check) {
  const CheckAnswer answer = answer_of(check);
  const bool named = !check.name().empty() && !check.name().starts_with("service: ");
  Diagnosis out{
      named ? std::format("check \"{}\" fails", check.name()) : std::format("its {} check fails", check.type()),
      "compare the check with what the task serves; " + steps::alloc_checks({alloc.namespace_(), alloc.id()}) +
          " shows its last answer",
      alloc.id()};
  if (!answer.result.empty()) out.cause += std::format(" ({})", answer.result);
  out.check_output = answer.body;

  if (answer.refused_port == 0) return out;
  const auto& ports = alloc.allocated_resources().shared().ports();
  const auto port = std::ranges::find(ports, answer.refused_port, &schema::AllocatedPortMapping::value);
  if (port != ports.end()) explain_refusal(group, *port, out);
  return out;
}

}  // namespace steppe::conditions
