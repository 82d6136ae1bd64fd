#include "agent/os/power/targets.h"

#include <algorithm>
#include <bit>
#include <format>
#include <map>

#include "agent/os/rollout/machines.h"
#include "agent/server/nodes/wake_targets.h"
#include "agent/state/tables/tables.h"
#include "init/base/or_default.h"
#include "init/sys/kernel/ip_prefix.h"

namespace steppe::power {
namespace {

Target target_of(const state::Snapshot& snapshot, const state::NodeView& node) {
  const std::string id = node.id().text();
  return {.name = std::string(node.name()),
          .node_id = id,
          .server_id = tables::kMachines.find(snapshot, id).value_or(schema::MachineReport()).server_id(),
          .status = node.decode().status(),
          .wake = server::wake_target_of(snapshot, node)};
}

}  // namespace

std::optional<Target> find_target(const state::Snapshot& snapshot, const std::string& word) {
  std::string name = word;
  if (const Result<NodeId> id = NodeId::parse(word); id.ok()) {
    if (const auto node = snapshot.node(*id)) name = node->name();
  }

  const auto nodes = rollout::newest_nodes(snapshot);
  if (const auto node = nodes.find(name); node != nodes.end()) return target_of(snapshot, node->second);

  const std::optional<schema::WakeTarget> wake = tables::kWakeTargets.find(snapshot, name);
  if (!wake && !snapshot.item(tables::kPowerControls, name)) return std::nullopt;
  return Target{.name = name, .wake = wake.value_or(schema::WakeTarget())};
}

std::vector<Target> all_targets(const state::Snapshot& snapshot) {
  std::map<std::string, Target> by_name;
  tables::kPowerControls.each(snapshot, "", [&](const state::ItemView& item, const schema::PowerControl&) {
    by_name[std::string(item.id())] = {.name = std::string(item.id())};
  });
  tables::kWakeTargets.each(snapshot, "", [&](const state::ItemView& item, const schema::WakeTarget& wake) {
    by_name[std::string(item.id())] = {.name = std::string(item.id()), .wake = wake};
  });
  for (const auto& [name, node] : rollout::newest_nodes(snapshot))
    by_name[std::string(name)] = target_of(snapshot, node);

  std::vector<Target> targets;
  targets.reserve(by_name.size());
  for (auto& [name, target] : by_name) targets.push_back(std::move(target));
  return targets;
}

int common_bits(const std::string& one, const std::string& other) {
  const kernel::IpAddress a = or_default(kernel::IpAddress::parse(one)),
                          b = or_default(kernel::IpAddress::parse(other));
  int bits = 0;
  for (size_t at = 0; a.size == b.size && at < a.size && std::cmp_equal(bits, 8 * at); ++at)
    bits += std::countl_zero(static_cast<uint8_t>(a.bytes[at] ^ b.bytes[at]));
  return bits;
}

std::vector<Neighbour> neighbours_of(const state::Snapshot& snapshot, const Target& target, size_t most) {
  std::vector<Neighbour> neighbours;
  snapshot.each_node({}, state::Order::kForward, [&](const state::NodeView& node) {
    const bool is_near = node.datacenter() == target.wake.datacenter() && node.name() != target.name;
    if (!is_near || node.status() != state::NodeStatus::kReady) return true;

    Neighbour neighbour{node.id().text(), std::string(node.name())};
    const schema::WakeTarget own = server::wake_target_of(snapshot, node);
    for (const std::string& address : own.addresses()) {
      for (const std::string& other : target.wake.addresses())
        neighbour.common_bits = std::max(neighbour.common_bits, common_bits(address, other));
    }
    neighbours.push_back(std::move(neighbour));
    return true;
  });

  std::ranges::stable_sort(neighbours, std::greater(), &Neighbour::common_bits);
  neighbours.resize(std::min(most, neighbours.size()));
  return neighbours;
}

const rollout::Seat* seat_of(std::span<const rollout::Seat> seats, const Target& target) {
  auto seat = std::ranges::find(seats, target.server_id, &rollout::Seat::server_id);
  if (seat == seats.end()) seat = std::ranges::find(seats, target.name, &rollout::Seat::name);
  return seat == seats.end() ? nullptr : &*seat;
}

std::string why_quorum_needs(std::span<const rollout::Seat> seats, const rollout::Seat& seat) {
  const auto needed = std::ranges::count_if(seats, &rollout::Seat::votes) / 2 + 1;
  const auto others =
      std::ranges::count_if(seats, [&](const rollout::Seat& one) { return &one != &seat && one.votes && one.well; });
  if (!seat.votes || !seat.well || others >= needed) return "";
  return std::format("The quorum needs this server: it takes {}, and without this one there would be {}", needed,
                     others);
}

}  // namespace steppe::power
