#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace steppe::schema {
class Node;
}

// How a node reports its failing disks, in its attributes. Pure.
namespace steppe::model {

enum class DiskFault : uint8_t {
  kHung,        // It does not answer.
  kReadOnly,    // It takes no writes, and its files can still be read.
  kUnreadable,  // It answers with errors.
  kMissing,     // It was mounted before, and is not now.
};

struct FailingDisk {
  DiskFault fault = DiskFault::kHung;
  std::string cause = {};
  std::string volume = {};  // The host volume or `mount` block that has the disk. Empty: the node's own disk.
  friend bool operator==(const FailingDisk&, const FailingDisk&) = default;
};

// The node's own disk comes first. While that one fails, the node takes no new work.
std::vector<FailingDisk> failing_disks(const schema::Node& node);
// Tells whether any disk of the node fails: its own, or that of a volume.
bool has_failing_disk(const schema::Node& node);

// Replace what the node says about its own disk, and about those of its volumes. Null: its own disk is sound.
void describe_own_disk(const FailingDisk* disk, schema::Node& node);
void describe_volume_disks(const std::vector<FailingDisk>& disks, schema::Node& node);

}  // namespace steppe::model
