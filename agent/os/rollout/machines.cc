#include "agent/os/rollout/machines.h"

#include <algorithm>

#include "agent/fleets/selector.h"
#include "agent/os/rollout/replaced_nodes.h"
#include "agent/os/rollout/rows.h"
#include "agent/state/tables/tables.h"
#include "init/base/text.h"

namespace steppe::rollout {
namespace {

constexpr size_t kMostBootCards = 8, kMacTextSize = 17;

}  // namespace

bool runs_on_machine(const schema::Node& node) {
  const auto system = node.attributes().find("os.name");
  return system != node.attributes().end() && system->second == "steppe";
}

std::optional<KnownMachine> find_machine(const state::Snapshot& snapshot, const state::NodeView& node) {
  KnownMachine machine{node, node.id().text(), {}, {}};
  if (!tables::kMachines.read(snapshot, machine.id, machine.report)) return std::nullopt;

  machine.meta = state::meta_of(snapshot, node);
  return machine;
}

std::map<std::string_view, state::NodeView> newest_nodes(const state::Snapshot& snapshot) {
  std::map<std::string_view, state::NodeView> newest;
  snapshot.each_node({}, state::Order::kForward, [&](const state::NodeView& node) {
    state::NodeView& known = newest.try_emplace(node.name(), node).first->second;
    if (known.create_index() < node.create_index()) known = node;
    return true;
  });
  return newest;
}

void each_machine(const state::Snapshot& snapshot, const std::function<void(const KnownMachine&)>& visit) {
  ReplacedNodes replaced;
  std::map<std::string_view, state::NodeView> newest;
  snapshot.each_node({}, state::Order::kForward, [&](const state::NodeView& node) {
    const std::optional<KnownMachine> machine = find_machine(snapshot, node);
    if (!machine || replaced.contains(snapshot, node)) return true;

    if (machine->report.diskless() && newest.empty()) newest = newest_nodes(snapshot);
    if (!machine->report.diskless() || newest.at(node.name()).id() == node.id()) visit(*machine);
    return true;
  });
}

bool selects(const schema::RolloutSpec& spec, const KnownMachine& machine) {
  return fleets::matches(spec, machine.node, machine.meta, machine.report.hardware());
}

std::vector<KnownMachine> unreported_machines(const state::Snapshot& snapshot, const schema::RolloutSpec& spec) {
  schema::RolloutSpec any_hardware = spec;
  any_hardware.clear_hardware();

  std::vector<KnownMachine> machines;
  snapshot.each_node({}, state::Order::kForward, [&](const state::NodeView& node) {
    if (node.status() == state::NodeStatus::kDown || snapshot.item(tables::kMachines, node.id().text())) return true;

    if (!runs_on_machine(node.decode())) return true;

    KnownMachine machine{node, node.id().text(), state::meta_of(snapshot, node), {}};
    if (selects(any_hardware, machine)) machines.push_back(std::move(machine));
    return true;
  });
  return machines;
}

bool runs_image(const schema::MachineReport& report, const schema::Image& image) {
  if (report.has_slots()) return report.digest() == image.digest();
  return report.version() == image.version() && report.arch() == image.arch();
}

std::string boot_id_of(std::string_view mac) {
  std::string id = "mac-" + lower(mac);
  std::ranges::replace(id, ':', '-');
  return id;
}

std::vector<std::string> boot_ids_of(const schema::MachineReport& report) {
  std::vector<std::string> ids;
  for (const std::string& mac : report.boot_macs()) {
    if (mac.size() == kMacTextSize && ids.size() < kMostBootCards) ids.push_back(boot_id_of(mac));
  }
  return ids;
}

}  // namespace steppe::rollout
