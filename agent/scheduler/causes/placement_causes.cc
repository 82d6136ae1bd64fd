#include "agent/scheduler/causes/placement_causes.h"

#include <algorithm>
#include <map>
#include <tuple>

#include "agent/scheduler/home_rule.h"
#include "agent/scheduler/port_ledger.h"
#include "agent/scheduler/volume_check.h"
#include "agent/schema/alloc.pb.h"

namespace steppe::scheduler {
namespace {

std::map<std::string, PlacementCause> possible_causes(const GroupAsk& ask) {
  using enum PlacementCause::Kind;
  std::map<std::string, PlacementCause> causes;
  for (const char* dimension : {"cpu", "memory", "disk"}) causes[dimension] = {kShortage};
  for (const std::string_view key : {kNotAtHome, kOutdatedCopy, kNotTogether}) causes[std::string(key)] = {kHome};
  causes[kBelowFloor] = {kOldAgent};
  causes[kMissingDrivers] = {kDriver};

  causes[kDistinctHosts] = {kConstraint};
  for (const auto& property : ask.distinct_properties) causes[distinct_property_text(property)] = {kConstraint};
  for (const schema::Constraint* constraint : ask.constraints) causes[constraint_text(*constraint)] = {kConstraint};

  const auto add_ports = [&](const schema::NetworkResource& network) {
    for (const schema::Port& port : network.reserved_ports()) {
      causes[kNetworkRefusal + port_collision_text(port)] = {.kind = kPort, .port = port.value()};
      causes[kNetworkRefusal + agent_port_text(port)] = {kOther};  // Stopping another job would not free it.
    }
  };
  if (ask.network != nullptr) add_ports(*ask.network);
  for (const schema::Task* task : ask.port_tasks) add_ports(task->resources().networks(0));
  return causes;
}

}  // namespace

std::vector<PlacementCause> placement_causes(const GroupAsk& ask, const schema::AllocMetric& metric) {
  using enum PlacementCause::Kind;
  const std::map<std::string, PlacementCause> possible = possible_causes(ask);
  const std::string volume_prefix = std::string(kMissingVolumes) + ": ";
  std::vector<PlacementCause> causes;
  const auto add = [&](const std::string& key, int64_t nodes, PlacementCause::Kind otherwise) {
    const auto known = possible.find(key);
    causes.push_back(known == possible.end() ? PlacementCause{otherwise} : known->second);
    causes.back().key = key.starts_with(volume_prefix) ? key.substr(volume_prefix.size()) : key;
    causes.back().nodes = nodes;
  };

  for (const auto& [key, nodes] : metric.dimension_exhausted()) add(key, nodes, kNoRoom);
  for (const auto& [key, nodes] : metric.constraint_filtered())
    add(key, nodes, is_volume_refusal(key) ? kVolume : kOther);
  std::ranges::sort(causes, {}, [](const PlacementCause& cause) { return std::tie(cause.kind, cause.key); });
  return causes;
}

}  // namespace steppe::scheduler
