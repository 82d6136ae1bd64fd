#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace steppe::kernel {

// What one word of mount(8)'s options does. If all is empty, it belongs to the file system.
struct MountOptionMeaning {
  unsigned long sets = 0, clears = 0;  // MS_*
  bool for_fstab = false;  // only mount(8) and systemd read it
  friend bool operator==(const MountOptionMeaning&, const MountOptionMeaning&) = default;
};
MountOptionMeaning meaning_of_mount_option(const std::string& option);

struct SortedMountOptions {
  unsigned long flags = 0;
  std::vector<std::string> rest;  // for the file system
};

// Sorts a list such as "ro,nofail,uid=5", beginning with the flags `initial`. An option that would change a flag outside
// `changeable` is left to the file system, which refuses what it does not know.
SortedMountOptions sort_mount_options(std::string_view list, unsigned long initial = 0,
                                      unsigned long changeable = ~0UL);

}  // namespace steppe::kernel
