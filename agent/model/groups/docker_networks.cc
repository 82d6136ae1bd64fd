#include "agent/model/groups/docker_networks.h"

#include <algorithm>
#include <format>

#include "agent/model/groups/one_off_job.h"
#include "agent/model/groups/together.h"
#include "agent/model/settings/job_settings.h"
#include "agent/schema/job.pb.h"
#include "init/base/or_default.h"
#include "init/base/text.h"
#include "init/sys/kernel/ip_prefix.h"

namespace steppe::model {
namespace {

std::optional<PortForward> parse_port_forward(std::string_view entry) {
  if (!entry.ends_with("/tcp") && !entry.ends_with("/udp")) return std::nullopt;

  const std::vector<std::string_view> parts = split(entry.substr(0, entry.rfind('/')), ':');
  if (parts.size() != 2 && parts.size() != 3) return std::nullopt;
  if (parts.size() == 3 && !(parts[0].starts_with("127.") && kernel::IpAddress::parse(parts[0]).ok()))
    return std::nullopt;

  const uint64_t to = parse_uint(parts.back()).value_or(0);
  if (to == 0 || to > UINT16_MAX) return std::nullopt;
  return PortForward{.address = std::string(parts.size() == 3 ? parts[0] : ""),
                     .label = std::string(parts[parts.size() - 2]),
                     .to = static_cast<uint16_t>(to),
                     .is_udp = entry.ends_with("/udp")};
}

}  // namespace

bool has_docker_networking(const schema::Job& job) {
  return job_settings::kNetworking.of(job).word == "docker" && stays_together(job);
}

std::map<std::string, std::string> shared_networks_of(const schema::TaskGroup& group) {
  std::map<std::string, std::string> names;
  for (const std::string_view entry : job_settings::kSharedNetworks.of(group).list()) {
    const size_t colon = entry.find(':');
    names[lower(entry.substr(0, colon))] = lower(entry.substr(colon + 1));
  }
  return names;
}

std::string network_name(const schema::Job& job, const schema::TaskGroup& group, const std::string& network) {
  const std::map<std::string, std::string> shared = shared_networks_of(group);
  const auto found = shared.find(network);
  return found == shared.end() ? std::format("{}_{}", lower(project_of(job)), network) : found->second;
}

std::set<std::string> network_names(const schema::Job& job) {
  std::set<std::string> names;
  if (!has_docker_networking(job)) return names;

  for (const schema::TaskGroup& group : job.task_groups()) {
    if (group.networks().empty() || group.networks(0).mode() != "bridge") continue;
    for (const std::string& network : networks_of(group)) names.insert(network_name(job, group, network));
  }
  return names;
}

Result<std::vector<PortForward>> parse_port_forwards(const schema::TaskGroup& group) {
  std::vector<PortForward> forwards;
  for (const std::string_view entry : job_settings::kPorts.of(group).list()) {
    std::optional<PortForward> forward = parse_port_forward(entry);
    if (!forward) {
      return Error(Code::kInvalid,
                   std::format("meta {}: \"{}\" must be LABEL:PORT/tcp or LABEL:PORT/udp, and may begin "
                               "with a loopback address, as in 127.0.0.1:db:5432/tcp",
                               job_settings::kPorts.key, entry));
    }
    forwards.push_back(*std::move(forward));
  }
  return forwards;
}

std::vector<PortForward> port_forwards_of(const schema::TaskGroup& group) {
  return or_default(parse_port_forwards(group));
}

bool has_port(const schema::TaskGroup& group, const std::string& label) {
  return std::ranges::any_of(group.networks(), [&](const schema::NetworkResource& network) {
    return std::ranges::contains(network.reserved_ports(), label, &schema::Port::label) ||
           std::ranges::contains(network.dynamic_ports(), label, &schema::Port::label);
  });
}

std::optional<BorrowedPort> borrowed_port(const schema::Job& job, const schema::TaskGroup& group,
                                          const std::string& label) {
  if (has_port(group, label)) return std::nullopt;

  std::optional<BorrowedPort> found;
  for (const schema::TaskGroup& other : job.task_groups()) {
    if (other.networks().empty() || other.networks(0).mode() != "bridge") continue;

    for (const schema::Port& port : other.networks(0).reserved_ports()) {
      if (port.label() != label || port.ignore_collision()) continue;

      // A group with a floating address lends last, since it then needs the node's port too.
      found = BorrowedPort{other.name(), static_cast<uint16_t>(port.value())};
      if (job_settings::kAddress.of(other).text.empty()) return found;
    }
  }
  return found;
}

}  // namespace steppe::model
