#include "agent/os/netboot/installed_machines.h"

#include <algorithm>

#include "agent/os/netboot/machine_id.h"
#include "agent/schema/rollout.pb.h"
#include "agent/state/tables/item_index.h"

namespace steppe::netboot {
namespace {

constexpr std::string_view kCardIdPrefix = "mac-";

std::optional<InstalledMachine> as_installed(const state::Snapshot& snapshot, std::string_view node_id,
                                             const schema::MachineReport& report) {
  const auto node = snapshot.node(NodeId::parse(node_id).value_or(NodeId()));
  if (!node || report.installed_macs().empty()) return std::nullopt;

  InstalledMachine machine{.boot_id = report.boot_id()};
  machine.shown.set_node_id(std::string(node_id));
  machine.shown.set_name(std::string(node->name()));
  for (const std::string& mac : report.installed_macs()) {
    if (Result<std::string> id = machine_id(mac); id.ok()) machine.shown.add_ids(*std::move(id));
  }

  const auto offer = snapshot.item(tables::kNetbootOffers, node_id);
  machine.shown.set_offered(offer && offer->value() == report.boot_id());
  return machine;
}

}  // namespace

std::optional<InstalledMachine> installed_by_cards(const state::Snapshot& snapshot,
                                                   const std::vector<std::string>& ids) {
  std::optional<InstalledMachine> found;
  uint64_t newest = 0;
  for (const std::string& id : ids) {
    if (!id.starts_with(kCardIdPrefix)) continue;
    std::string mac = id.substr(kCardIdPrefix.size());
    std::ranges::replace(mac, '-', ':');

    const auto& index = tables::kMachinesByCard;
    for (const state::ItemView& row : state::indexed_items(snapshot, index.table, index.name, mac)) {
      const std::optional<schema::MachineReport> report = tables::kMachines.decode(row);
      if (!report || row.modify_index() < newest || !std::ranges::contains(index.keys(*report), mac)) continue;

      newest = row.modify_index();
      found = as_installed(snapshot, row.id(), *report);
    }
  }
  return found;
}

std::optional<InstalledMachine> installed_node(const state::Snapshot& snapshot, std::string_view node_id) {
  const std::optional<schema::MachineReport> report = tables::kMachines.find(snapshot, node_id);
  const std::optional<InstalledMachine> named = report ? as_installed(snapshot, node_id, *report) : std::nullopt;
  if (!named || named->shown.ids().empty()) return std::nullopt;

  // A machine that was installed again is another node now.
  const auto& ids = named->shown.ids();
  const bool is_current = std::ranges::any_of(ids, [&](const std::string& id) {
    const std::optional<InstalledMachine> holder = installed_by_cards(snapshot, {id});
    return holder && holder->shown.node_id() == node_id;
  });
  return is_current ? named : std::nullopt;
}

std::vector<InstalledMachine> installed_machines(const state::Snapshot& snapshot) {
  std::vector<InstalledMachine> machines;
  snapshot.each_item(tables::kMachines, {}, state::Order::kForward, [&](const state::ItemView& row) {
    if (auto machine = installed_node(snapshot, row.id())) machines.push_back(*std::move(machine));
    return true;
  });

  std::ranges::sort(machines, {}, [](const InstalledMachine& one) { return one.shown.name(); });
  return machines;
}

bool DiskWaits::holds_back(const std::string& node_id, const std::string& public_key, MonoTime now) {
  std::erase_if(waits_, [&](const auto& one) { return now - one.second.since > 10 * kLimit; });

  Wait& wait = waits_[node_id];
  if (wait.public_key != public_key) wait = {public_key, now};
  return now - wait.since < kLimit;
}

}  // namespace steppe::netboot
