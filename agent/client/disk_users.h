#pragma once

#include <string>
#include <vector>

#include "init/base/bytes.h"

// What takes the space of a node's disk.
namespace steppe::client {

// Each directory `depth` levels below `path` is one user, called `label` and its path from there.
struct DiskPlaces {
  std::string label, path;
  int depth = 0;
};

struct DiskUser {
  std::string name;
  Bytes used;
};

// Leaves out what is on another file system than the directory `on`. Blocks.
std::vector<DiskUser> measure_places(const std::vector<DiskPlaces>& places, const std::string& on);

// One sentence with the largest three. Pure.
std::string describe_full_disk(Bytes available, std::vector<DiskUser> users);
// The same, followed by the three that have grown most since `before`. Pure.
std::string describe_filling_disk(Bytes available, const std::vector<DiskUser>& before, std::vector<DiskUser> users);

}  // namespace steppe::client
