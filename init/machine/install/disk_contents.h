#pragma once

#include <string>
#include <vector>

#include "init/machine/gpt.h"
#include "init/machine/storage/hardware.h"

// Tells an owner what is on a disk before it is erased. Calls that take a disk block.
namespace steppe::install {

struct DiskContent {
  std::string kind;  // is in libblkid's words, such as "ntfs", or empty if it is not known
  std::string label;  // is the file system's, or else the partition's
  uint64_t bytes = 0;

  bool operator==(const DiskContent&) const = default;
};

// Lists a file system on the whole disk, and each partition.
Result<std::vector<DiskContent>> list_contents(machine::BlockReader& disk);

// Says whether the table has Steppe's finished ESP and a state partition.
bool is_installation(const machine::Gpt& table);

// Returns a fixed disk with an installation other than the one whose ESP is `own_esp` ("/dev/sda1"), or "".
std::string find_other_installation(storage::Hardware& hardware, const std::string& own_esp);

// Says whether the partition is on a removable medium.
bool is_on_stick(storage::Hardware& hardware, const std::string& partition);

}  // namespace steppe::install
