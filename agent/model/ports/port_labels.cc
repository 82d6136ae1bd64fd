#include "agent/model/ports/port_labels.h"

#include <algorithm>
#include <format>

#include "agent/model/quoted.h"
#include "agent/schema/job.pb.h"
#include "drivers/api/container_config.h"
#include "init/base/text.h"
#include "init/hcl/diagnostic.h"

namespace steppe::model {
namespace {

std::vector<std::string_view> declared_port_labels(const schema::TaskGroup& group, const schema::Task& task) {
  std::vector<std::string_view> labels;
  for (const auto* networks : {&group.networks(), &task.resources().networks()}) {
    for (const schema::NetworkResource& network : *networks) {
      for (const auto* ports : {&network.reserved_ports(), &network.dynamic_ports()})
        std::ranges::transform(*ports, std::back_inserter(labels), &schema::Port::label);
    }
  }
  return labels;
}

// Returns the keys of a `port` block for Docker's [ADDRESS:][HOST:]CONTAINER[/PROTOCOL], or "" for anything else.
std::string keys_of_docker_port(std::string_view entry) {
  const std::vector<std::string_view> parts = split(entry.substr(0, entry.find('/')), ':');
  if (!parse_uint(parts.back()).ok()) return "";

  const bool has_host_port = parts.size() > 1 && parse_uint(parts[parts.size() - 2]).ok();
  if (!has_host_port) return std::format("      to = {}\n", parts.back());
  return std::format("      static = {}\n      to     = {}\n", parts[parts.size() - 2], parts.back());
}

std::string advice_on_port(const std::string& entry, const std::vector<std::string_view>& labels) {
  if (const std::string keys = keys_of_docker_port(entry); !keys.empty()) {
    return std::format(
        "`ports` takes labels, not numbers. Write `ports = [\"http\"]`, and in the group:\n"
        "  network {{\n    port \"http\" {{\n{}    }}\n  }}",
        keys);
  }

  const std::string_view near = hcl::nearest_name(entry, labels);
  if (!near.empty()) return std::format("Did you mean {}?", go_quoted(near));
  return std::format(
      "Declare it in the group, with the port that the program listens on:\n"
      "  network {{\n    port {} {{\n      to = 80\n    }}\n  }}",
      go_quoted(entry));
}

}  // namespace

bool maps_listed_ports(const schema::TaskGroup& group, const schema::Task& task) {
  constexpr std::string_view kOwnBridge[] = {"bridge", "default", "slirp4netns", "pasta"};
  const auto mode = task.config().find("network_mode");
  if (mode != task.config().end() && !mode->second.text().empty())
    return std::ranges::contains(kOwnBridge, mode->second.text());

  return group.networks().empty() || group.networks(0).mode().empty() || group.networks(0).mode() == "host";
}

std::vector<std::string> listed_ports(const schema::Task& task) {
  const auto ports = task.config().find("ports");
  if (ports == task.config().end() || !drivers::is_container_driver(task.driver())) return {};

  std::vector<std::string> entries;
  for (const schema::Value& item : ports->second.list().items()) {
    if (item.has_text()) entries.push_back(item.text());
    else if (item.has_integer()) entries.push_back(std::to_string(item.integer()));
  }
  return entries;
}

std::vector<UndeclaredPort> undeclared_ports(const schema::Job& job) {
  constexpr size_t kMostFindings = 32;
  std::vector<UndeclaredPort> found;
  for (const schema::TaskGroup& group : job.task_groups()) {
    for (const schema::Task& task : group.tasks()) {
      const std::vector<std::string> entries = listed_ports(task);
      if (entries.empty()) continue;

      const std::vector<std::string_view> labels = declared_port_labels(group, task);
      const bool stops_task = maps_listed_ports(group, task) && (!group.has_count() || group.count() > 0);
      for (const std::string& entry : entries) {
        // The servers add the ports of Connect's sidecars.
        if (entry.contains("${") || entry.starts_with("connect-") || std::ranges::contains(labels, entry)) continue;
        if (found.size() == kMostFindings) return found;

        found.push_back({group.name(), task.name(), entry, stops_task,
                         std::format("Task {} lists {} in `ports`, but group {} has no port with that label. {}",
                                     go_quoted(task.name()), go_quoted(entry), go_quoted(group.name()),
                                     advice_on_port(entry, labels))});
      }
    }
  }
  return found;
}

}  // namespace steppe::model
