#pragma once

#include <map>
#include <string>
#include <vector>

#include "init/sys/device/disks.h"
#include "init/sys/health/fault.h"

namespace steppe::health {

// Returns "sda (MODEL, serial number X)". Without a serial number it has the disk's address on its bus. Blocks.
std::string describe_disk(const std::string& root, const device::Disk& disk);

// Watches software RAID arrays and bonds. The kernel forgets a member that is pulled out, so this remembers them.
class Redundancy {
 public:
  explicit Redundancy(std::string root) : root_(std::move(root)) {}

  // These block.
  void examine_arrays(const std::vector<device::Disk>& disks, std::vector<Fault>& out);
  void examine_bonds(std::vector<Fault>& out);

 private:
  using Members = std::map<std::string, std::string>;  // descriptions, by the kernel's names

  std::string root_;
  std::map<std::string, Members> arrays_, bonds_;  // the members that each has had since it was last whole
};

}  // namespace steppe::health
