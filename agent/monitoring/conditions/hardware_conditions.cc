#include "agent/monitoring/conditions/hardware_conditions.h"

#include <format>

#include "agent/model/hardware/hardware_faults.h"
#include "agent/monitoring/conditions/recovery_advice.h"
#include "agent/monitoring/conditions/steps.h"
#include "agent/schema/node.pb.h"
#include "agent/schema/rollout.pb.h"
#include "agent/state/tables/tables.h"
#include "agent/volumes/homes.h"
#include "agent/volumes/rows.h"

namespace steppe::conditions {
namespace {

constexpr size_t kMostCopiesAdvised = 3, kLongestFaultCause = 400;

// A repair may lose files, and a copy is known to be whole. So the copies come first.
Advice advise_on_damaged_data(const state::Snapshot& snapshot, const std::string& node_id) {
  Advice copies = "";
  size_t shown = 0;
  for (const schema::Home& home : volumes::homes_on(snapshot, node_id)) {
    if (home.copies(0).node_id() != node_id || shown == kMostCopiesAdvised) continue;
    const std::optional<Advice> recovery = how_to_recover(snapshot, home);
    if (!recovery) continue;

    copies += (shown++ == 0 ? "for instance " : "For instance ") + as_prose(home.name()) + ", " + *recovery + ". ";
  }

  return copies + (shown == 0 ? "repair it with " : "Repair the partition with ") + steps::repair_machine(node_id) +
         ", which reboots the machine and says what was lost";
}

std::pair<Kind, Advice> diagnose_fault(const state::Snapshot& snapshot, const std::string& node_id,
                                       health::FaultKind fault) {
  const Advice drain = steps::drain_with_data(node_id);
  switch (fault) {
    case health::FaultKind::kDriveWorn:
      return {kDriveWorn, "plan to replace it; " + steps::machine_disks(node_id) + " shows what is on it"};
    case health::FaultKind::kDriveFailing:
      return {kDriveFailing, "move the node's jobs and their data away with " + drain + ", then replace the disk"};
    case health::FaultKind::kArrayDegraded:
      return {kArrayDegraded, "replace the disk, and add the new one to the array with mdadm; " +
                                  steps::machine_disks(node_id) + " lists the disks"};
    case health::FaultKind::kBondDegraded:
      return {kBondDegraded, "check the network card, its cable and its port on the switch"};
    case health::FaultKind::kMemoryCorrected:
      return {kMemoryErrors, "if the number grows, reseat or replace the module"};
    case health::FaultKind::kMemoryFailing:
      return {kMemoryFailing, "move the node's jobs and their data away with " + drain + ", then replace the module"};
    case health::FaultKind::kOverheating: return {kOverheating, "check the fans, the heat sink and the flow of air"};
    case health::FaultKind::kUndervoltage:
      return {kUndervoltage, "use a stronger power supply or a shorter cable, and give USB disks their own power"};
    case health::FaultKind::kConnectionTableFull:
      return {kConnectionsFull, "raise the sysctl net.netfilter.nf_conntrack_max"};
    case health::FaultKind::kDataDamaged: return {kPartitionDamaged, advise_on_damaged_data(snapshot, node_id)};
    case health::FaultKind::kStateDamaged: break;
  }
  return {kPartitionDamaged,
          "repair it with " + steps::repair_machine(node_id) + ", which reboots the machine and says what was lost"};
}

void examine_start(const state::Snapshot& snapshot, const std::string& node_id, Findings& out) {
  schema::MachineReport machine;
  if (!tables::kMachines.read(snapshot, node_id, machine) || machine.bypassed_disk_by().empty()) return;

  const bool over_network = machine.bypassed_disk_by() == "network";
  const Advice reboot = steps::reboot_machine(node_id);
  out.add(kDiskBypassed, "",
          {std::format("the machine has started image {} from {} instead of its disk, so an upgrade would not last",
                       one_line(machine.version(), 40), over_network ? "the network" : "a disc or another medium"),
           over_network ? "run " + reboot +
                              ": the servers now leave it to its disk. If your own DHCP server names the image, put "
                              "the disk first in the firmware's boot order"
                        : "remove that medium, or put the disk first in the firmware's boot order, and run " + reboot});
}

}  // namespace

void examine_parts(const state::Snapshot& snapshot, const schema::Node& node, Findings& out) {
  for (const health::Fault& fault : model::hardware_faults(node)) {
    const auto [kind, advice] = diagnose_fault(snapshot, node.id(), fault.kind);
    out.add(kind, fault.part, {one_line(fault.cause, kLongestFaultCause), advice});
  }
  examine_start(snapshot, node.id(), out);
}

std::optional<Advice> how_to_repair(const state::Snapshot& snapshot, const std::string& node_id,
                                    const std::optional<Advice>& recovery) {
  const auto node = volumes::find_node(snapshot, node_id);
  if (!node || !model::has_damaged_partition(node->decode())) return std::nullopt;

  const Advice repair = "repair the node's damaged partition with " + steps::repair_machine(node_id);
  return recovery ? *recovery + ", or " + repair : repair;
}

}  // namespace steppe::conditions
