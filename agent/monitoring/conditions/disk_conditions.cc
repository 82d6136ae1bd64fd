#include "agent/monitoring/conditions/disk_conditions.h"

#include <format>

#include "agent/model/disk_fault.h"
#include "agent/monitoring/conditions/steps.h"
#include "agent/schema/node.pb.h"

namespace steppe::conditions {
namespace {

// A move reads the files, so only a disk that can be read is offered one.
Advice advise_on_disk(const schema::Node& node, model::DiskFault fault) {
  if (fault == model::DiskFault::kReadOnly) {
    return "move its jobs and their data away with " + steps::drain_with_data(node.id()) +
           ", then check the disk and the kernel's log";
  }

  const char* check =
      fault == model::DiskFault::kMissing ? "connect and mount the disk again" : "check the disk and the kernel's log";
  return Advice(check) + ". No data can be moved off it; if it is lost for good, drain the node and restore its " +
         "volumes (see Lost volumes in the manual)";
}

}  // namespace

void examine_disks(const schema::Node& node, Findings& out) {
  const std::vector<model::FailingDisk> disks = model::failing_disks(node);
  for (const model::FailingDisk& disk : disks) {
    if (disk.volume.empty()) {
      out.add(kDiskFailing, "", {"the node takes no new work: " + disk.cause, advise_on_disk(node, disk.fault)});
      continue;
    }

    // Most volumes are on the node's own disk.
    if (disks.front().volume.empty() && disks.front().fault == disk.fault) continue;
    out.add(
        kDiskFailing, disk.volume,
        {std::format("volume {} cannot be written: {}", disk.volume, disk.cause), advise_on_disk(node, disk.fault)});
  }
}

}  // namespace steppe::conditions
