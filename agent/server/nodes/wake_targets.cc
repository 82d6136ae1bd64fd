#include "agent/server/nodes/wake_targets.h"

#include <algorithm>

#include "agent/schema/node.pb.h"
#include "agent/schema/rollout.pb.h"
#include "agent/server/core/core.h"
#include "agent/state/tables/tables.h"
#include "agent/volumes/rows.h"

namespace steppe::server {
namespace {

constexpr int kMostWakeEntries = 8;
constexpr Duration kWakeTargetLife = std::chrono::days(90);
constexpr int kWakeTargetsAtOnce = 500;

// The node has sent these, so their number and form are bounded here.
void add_wake_mac(const std::string& mac, schema::WakeTarget& target) {
  const auto is_part = [](char c) { return std::string_view("0123456789abcdef:").contains(c); };
  const bool fits = mac.size() == 17 && std::ranges::all_of(mac, is_part) && mac != "00:00:00:00:00:00";
  if (fits && target.macs_size() < kMostWakeEntries && !std::ranges::contains(target.macs(), mac)) target.add_macs(mac);
}

}  // namespace

schema::WakeTarget wake_target_of(const state::Snapshot& snapshot, const state::NodeView& node) {
  schema::WakeTarget target;
  target.set_datacenter(std::string(node.datacenter()));

  // A card in a bond or a bridge wakes by its own address, which only a machine reports.
  const schema::MachineReport report =
      tables::kMachines.find(snapshot, node.id().text()).value_or(schema::MachineReport());
  for (const std::string& mac : report.wake_macs()) add_wake_mac(mac, target);

  const schema::Node whole = node.decode();
  for (const schema::NodeNetworkResource& network : whole.node_resources().node_networks()) {
    if (network.mode() != "host") continue;
    if (report.wake_macs().empty()) add_wake_mac(network.mac_address(), target);

    for (const schema::NodeNetworkAddress& one : network.addresses()) {
      if (target.addresses_size() < kMostWakeEntries && !std::ranges::contains(target.addresses(), one.address()))
        target.add_addresses(one.address().substr(0, 64));
    }
  }
  return target;
}

io::Task<endpoint::Outcome<>> remember_wake_targets(Core& core, std::vector<std::string> node_ids) {
  ItemBatch batch;
  for (const std::string& id : node_ids) {
    {
      const state::Snapshot snapshot = core.store.snapshot();
      const auto node = volumes::find_node(snapshot, id);
      schema::WakeTarget target = node ? wake_target_of(snapshot, *node) : schema::WakeTarget();
      target.set_expires((core.loop.wall() + kWakeTargetLife).unix_ns);
      if (!target.macs().empty()) batch.put(tables::kWakeTargets, node->name(), target);
    }

    const bool is_due = batch.size() == kWakeTargetsAtOnce || (!batch.empty() && &id == &node_ids.back());
    if (is_due && core.commands.allowed(batch.command()).ok()) STEPPE_CO_TRY_VOID(co_await batch.commit(core));
  }
  co_return endpoint::Outcome<>();
}

}  // namespace steppe::server
