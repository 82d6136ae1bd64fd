#include "agent/monitoring/conditions/disk_conditions.h"

#include <algorithm>
#include <format>

#include "agent/model/disks/disk_fault.h"
#include "agent/model/disks/filling_disk.h"
#include "agent/model/hardware/hardware_faults.h"
#include "agent/model/node_class.h"
#include "agent/monitoring/conditions/recovery_advice.h"
#include "agent/monitoring/conditions/steps.h"
#include "agent/schema/node.pb.h"
#include "agent/volumes/homes.h"

namespace steppe::conditions {
namespace {

constexpr size_t kMostRecoveriesShown = 3;

Advice how_to_recover_homes(const state::Snapshot& snapshot, const schema::Node& node) {
  Advice all = "";
  size_t shown = 0;
  for (const schema::Home& home : volumes::homes_on(snapshot, node.id())) {
    if (home.copies(0).node_id() != node.id() || shown == kMostRecoveriesShown) continue;
    const std::optional<Advice> recovery = how_to_recover(snapshot, home);
    if (!recovery) continue;

    all += ". For instance " + as_prose(home.name()) + ", " + *recovery;
    ++shown;
  }
  return all;
}

// A move reads the files, so only a disk that can be read is offered one.
Advice advise_on_disk(const state::Snapshot& snapshot, const schema::Node& node, model::DiskFault fault) {
  if (fault == model::DiskFault::kReadOnly) {
    return "move its jobs and their data away with " + steps::drain_with_data(node.id()) +
           ", then check the disk and the kernel's log";
  }

  const char* check =
      fault == model::DiskFault::kMissing ? "connect and mount the disk again" : "check the disk and the kernel's log";
  return Advice(check) + ". No data can be moved off it; if it is lost for good, drain the node and restore its " +
         "volumes (see Lost volumes in the manual)" + how_to_recover_homes(snapshot, node);
}

}  // namespace

bool can_move_data_off(const schema::Node& node) {
  return std::ranges::all_of(model::failing_disks(node),
                             [](const model::FailingDisk& disk) { return disk.fault == model::DiskFault::kReadOnly; });
}

void examine_disks(const state::Snapshot& snapshot, const schema::Node& node, Findings& out) {
  const auto filling = node.attributes().find(model::kDiskFillingAttribute);
  if (filling != node.attributes().end() && !node.attributes().contains(model::kDiskUsersAttribute)) {
    out.add(kNodeFilling, "",
            {filling->second,
             "stop what grows, delete data, or remove unused images with " + steps::prune_images(node.id())});
  }

  const std::vector<model::FailingDisk> disks = model::failing_disks(node);
  for (const model::FailingDisk& disk : disks) {
    // A damaged partition is not mounted, and has a condition of its own.
    if (disk.fault == model::DiskFault::kMissing && disk.volume.empty() && model::has_damaged_partition(node)) continue;
    if (disk.volume.empty()) {
      out.add(kDiskFailing, "",
              {"the node takes no new work: " + disk.cause, advise_on_disk(snapshot, node, disk.fault)});
      continue;
    }

    // Most volumes are on the node's own disk.
    if (disks.front().volume.empty() && disks.front().fault == disk.fault) continue;
    out.add(kDiskFailing, disk.volume,
            {std::format("volume {} cannot be written: {}", disk.volume, disk.cause),
             advise_on_disk(snapshot, node, disk.fault)});
  }
}

}  // namespace steppe::conditions
