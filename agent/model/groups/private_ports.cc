#include "agent/model/groups/private_ports.h"

#include <algorithm>
#include <format>
#include <set>

#include "agent/model/groups/docker_networks.h"
#include "agent/model/groups/together.h"
#include "agent/model/settings/job_settings.h"
#include "agent/schema/job.pb.h"
#include "agent/schema/node.pb.h"
#include "init/base/text.h"

namespace steppe::model {
namespace {

// Returns the label of "LABEL" or "LABEL:WORD", and whether it has the word.
std::pair<std::string, bool> label_before(std::string_view ending, std::string_view entry) {
  const bool has_ending = lower(entry).ends_with(ending);
  return {std::string(entry.substr(0, entry.size() - (has_ending ? ending.size() : 0))), has_ending};
}

std::pair<std::string, PortScope> scope_in(std::string_view entry) {
  if (const auto [label, is_open] = label_before(":open", entry); is_open) return {label, PortScope::kOpen};

  const auto [label, is_for_ingress] = label_before(":ingress", entry);
  return {label, is_for_ingress ? PortScope::kIngress : PortScope::kMembers};
}

}  // namespace

std::map<std::string, PortScope> private_ports_of(const schema::TaskGroup& group) {
  std::map<std::string, PortScope> scopes;
  for (const std::string_view entry : job_settings::kPrivatePorts.of(group).list()) scopes.insert(scope_in(entry));
  return scopes;
}

bool guards_ports(const schema::Node& node, std::string_view feature) {
  const auto features = node.attributes().find(kJobFeaturesAttribute);
  return features != node.attributes().end() && !node.attributes().contains(kPortGuardFaultAttribute) &&
         std::ranges::contains(split(features->second, ','), feature);
}

std::optional<ImagePort> image_port_of(const schema::Task& task) {
  const job_settings::Value value = job_settings::kImagePort.of(task);
  if (!value.is_given) return std::nullopt;

  const auto [label, is_optional] = label_before(":optional", value.text);
  return ImagePort{label, is_optional};
}

bool needs_image_port(const schema::Task& task) {
  const std::optional<ImagePort> port = image_port_of(task);
  return port && !port->is_optional;
}

bool is_image_port(const schema::TaskGroup& group, const std::string& label) {
  return std::ranges::any_of(group.tasks(), [&](const schema::Task& task) {
    const std::optional<ImagePort> port = image_port_of(task);
    return port && port->label == label;
  });
}

std::vector<std::string> port_setting_errors(const schema::TaskGroup& group) {
  std::vector<std::string> errors;
  const std::string mode = group.networks().empty() ? "" : group.networks(0).mode();
  const auto refuse = [&](const job_settings::Setting& setting, const std::string& label, std::string_view why) {
    errors.push_back(std::format("Group \"{}\": {}: \"{}\" {}", group.name(), setting.key, label, why));
  };

  std::set<std::string> seen;
  for (const std::string_view entry : job_settings::kPrivatePorts.of(group).list()) {
    const auto [label, scope] = scope_in(entry);
    if (!has_port(group, label))
      refuse(job_settings::kPrivatePorts, label,
             "is no port of the group's network: write LABEL, LABEL:ingress or LABEL:open");
    else if (!seen.insert(label).second) refuse(job_settings::kPrivatePorts, label, "is listed twice");
    else if (mode.starts_with("cni/") && scope != PortScope::kOpen)
      refuse(job_settings::kPrivatePorts, label, "is on a CNI network, which the node cannot filter: use a bridge");
  }

  for (const schema::Task& task : group.tasks()) {
    const std::optional<ImagePort> port = image_port_of(task);
    if (port && (mode != "bridge" || !has_port(group, port->label)))
      refuse(job_settings::kImagePort, port->label, "is no port of a network with mode = \"bridge\"");
  }
  return errors;
}

}  // namespace steppe::model
