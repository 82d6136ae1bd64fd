#include "init/machine/install/disk_contents.h"

#include <algorithm>

#include "init/machine/layout.h"
#include "init/sys/signatures/probe.h"

namespace steppe::install {
namespace {

DiskContent content_in(const signatures::TableEntry& entry) {
  const auto found = signatures::find_all(entry.area);
  if (!found.ok() || found->empty()) return {"", entry.name, entry.area.bytes};

  const signatures::Signature& first = found->front();
  return {first.type, first.label.empty() ? entry.name : first.label, entry.area.bytes};
}

bool has_partition(const device::Disk& disk, const std::string& partition) {
  return std::ranges::contains(disk.partitions, partition, &device::DiskPartition::path);
}

}  // namespace

Result<std::vector<DiskContent>> list_contents(machine::BlockReader& disk) {
  const signatures::Area whole{disk.backing().fd, disk.backing().offset, disk.blocks() * disk.block_bytes()};
  STEPPE_TRY(const std::vector<signatures::TableEntry> partitions, signatures::find_partitions(whole));

  std::vector<DiskContent> contents;
  if (DiskContent unpartitioned = content_in({whole, ""}); !unpartitioned.kind.empty())
    contents.push_back(std::move(unpartitioned));
  std::ranges::transform(partitions, std::back_inserter(contents), content_in);
  return contents;
}

bool is_installation(const machine::Gpt& table) {
  const auto is_finished_esp = [](const machine::Partition& one) {
    return one.label == machine::kLabelEsp && (one.attributes & machine::kUnfinished) == 0;
  };
  return std::ranges::any_of(table.partitions, is_finished_esp) &&
         std::ranges::contains(table.partitions, *machine::parse_guid(machine::kTypeState), &machine::Partition::type);
}

std::string find_other_installation(storage::Hardware& hardware, const std::string& own_esp) {
  for (const device::Disk& disk : hardware.disks().value_or(std::vector<device::Disk>())) {
    if (disk.removable || has_partition(disk, own_esp)) continue;

    const auto blocks = hardware.open(disk.path, storage::Hardware::Access::kRead);
    if (blocks.ok() && is_installation(machine::read_gpt(**blocks).value_or(machine::Gpt()))) return disk.path;
  }
  return "";
}

bool is_on_stick(storage::Hardware& hardware, const std::string& partition) {
  const auto holds_it = [&](const device::Disk& disk) { return disk.removable && has_partition(disk, partition); };
  return std::ranges::any_of(hardware.disks().value_or(std::vector<device::Disk>()), holds_it);
}

}  // namespace steppe::install
