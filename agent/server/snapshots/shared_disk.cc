#include "agent/server/snapshots/shared_disk.h"

#include <sys/stat.h>
#include <sys/sysmacros.h>

#include <algorithm>
#include <filesystem>
#include <format>
#include <set>

namespace steppe::server {
namespace {

// In sysfs, a partition's directory is inside its disk's, and `slaves` links to what a device is made of.
void add_disks_below(const std::filesystem::path& link, std::set<std::string>& disks) {
  std::error_code failed;
  std::filesystem::path device = std::filesystem::canonical(link, failed);
  if (failed) return;
  if (std::filesystem::exists(device / "partition", failed)) device = device.parent_path();
  if (!disks.insert(device).second) return;

  std::filesystem::directory_iterator part(device / "slaves", failed);
  for (; !failed && part != std::filesystem::directory_iterator(); part.increment(failed))
    add_disks_below(part->path(), disks);
}

// A file system without a block device, such as a share, has only its own number.
std::set<std::string> devices_of_path(const std::string& path) {
  struct stat about{};
  if (::stat(path.c_str(), &about) != 0) return {};

  const std::string number = std::format("{}:{}", major(about.st_dev), minor(about.st_dev));
  std::set<std::string> devices{number};
  add_disks_below("/sys/dev/block/" + number, devices);
  return devices;
}

}  // namespace

bool share_a_disk(const std::string& one, const std::string& other) {
  const std::set<std::string> first = devices_of_path(one), second = devices_of_path(other);
  return std::ranges::any_of(first, [&](const std::string& device) { return second.contains(device); });
}

}  // namespace steppe::server
