#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "init/base/result.h"

// Asks libblkid about a disk. All calls block.
namespace steppe::signatures {

// A range of an open block device or file.
struct Area {
  int fd = -1;
  uint64_t offset = 0, bytes = 0;
};

// A file system, or a member of an array, a pool or a volume group. The texts are those of blkid(8).
struct Signature {
  std::string type, label, uuid;
  uint64_t magic_offset = 0, magic_bytes = 0;  // within the area
};

// Returns one signature of each type, also one whose checksum is wrong. That of an array comes before its file system's.
Result<std::vector<Signature>> find_all(const Area& area);

// Returns the type of the partition table, such as "dos", or "" if there is none.
Result<std::string> find_partition_table(const Area& area);

struct TableEntry {
  Area area;
  std::string name;  // is empty in a DOS table
};

// Returns the partitions of any kind of table, without the extended ones that only hold others.
Result<std::vector<TableEntry>> find_partitions(const Area& area);

}  // namespace steppe::signatures
