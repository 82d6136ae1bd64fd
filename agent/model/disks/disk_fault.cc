#include "agent/model/disks/disk_fault.h"

#include <algorithm>
#include <array>
#include <format>

#include "agent/model/node_class.h"
#include "agent/schema/node.pb.h"

namespace steppe::model {
namespace {

// The value is a fault's name. Agents of earlier releases lack it, and report only hangs.
constexpr const char* kOwnDiskFaultAttribute = "unique.storage.fault";
// The volume's name follows. The value is "FAULT CAUSE".
constexpr std::string_view kVolumeDiskFaultAttributes = "unique.storage.failing_volume.";

constexpr std::array<std::string_view, 4> kDiskFaultNames{"hung", "read-only", "unreadable", "missing"};
static_assert(kDiskFaultNames.size() == static_cast<size_t>(DiskFault::kMissing) + 1);

std::string_view disk_fault_name(DiskFault fault) { return kDiskFaultNames[static_cast<size_t>(fault)]; }

DiskFault disk_fault_named(std::string_view name) {
  const auto found = std::ranges::find(kDiskFaultNames, name);
  return found == kDiskFaultNames.end() ? DiskFault::kHung : static_cast<DiskFault>(found - kDiskFaultNames.begin());
}

}  // namespace

std::vector<FailingDisk> failing_disks(const schema::Node& node) {
  const auto& attributes = node.attributes();
  std::vector<FailingDisk> disks;
  if (const auto own = attributes.find(std::string(kDiskTroubleAttribute)); own != attributes.end()) {
    const auto fault = attributes.find(kOwnDiskFaultAttribute);
    disks.push_back({fault == attributes.end() ? DiskFault::kHung : disk_fault_named(fault->second), own->second});
  }

  for (const auto& [key, value] : attributes) {
    if (!key.starts_with(kVolumeDiskFaultAttributes)) continue;
    const size_t space = std::min(value.find(' '), value.size());
    disks.push_back({disk_fault_named(value.substr(0, space)), value.substr(std::min(space + 1, value.size())),
                     key.substr(kVolumeDiskFaultAttributes.size())});
  }

  std::ranges::sort(disks, {}, &FailingDisk::volume);
  return disks;
}

bool has_failing_disk(const schema::Node& node) { return !failing_disks(node).empty(); }

void describe_own_disk(const FailingDisk* disk, schema::Node& node) {
  auto& attributes = *node.mutable_attributes();
  attributes.erase(std::string(kDiskTroubleAttribute));
  attributes.erase(std::string(kOwnDiskFaultAttribute));
  if (disk == nullptr) return;

  attributes[std::string(kDiskTroubleAttribute)] = disk->cause;
  attributes[std::string(kOwnDiskFaultAttribute)] = std::string(disk_fault_name(disk->fault));
}

void describe_volume_disks(const std::vector<FailingDisk>& disks, schema::Node& node) {
  auto& attributes = *node.mutable_attributes();
  for (auto at = attributes.begin(); at != attributes.end();)
    at = at->first.starts_with(kVolumeDiskFaultAttributes) ? attributes.erase(at) : std::next(at);

  for (const FailingDisk& disk : disks) {
    attributes[std::string(kVolumeDiskFaultAttributes) + disk.volume] =
        std::format("{} {}", disk_fault_name(disk.fault), disk.cause);
  }
}

}  // namespace steppe::model
