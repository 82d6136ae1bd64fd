#include "init/sys/kernel/mount_syntax/options.h"

#include "init/base/text.h"

namespace steppe::kernel {

SortedMountOptions sort_mount_options(std::string_view list, unsigned long initial, unsigned long changeable) {
  SortedMountOptions sorted{.flags = initial};
  for (const std::string_view option : split(list, ',')) {
    if (option.empty()) continue;
    const MountOptionMeaning meaning = meaning_of_mount_option(std::string(option));
    if (meaning.for_fstab) continue;

    const unsigned long flags = (sorted.flags | meaning.sets) & ~meaning.clears;
    const bool is_flag = (meaning.sets | meaning.clears) != 0;
    if (is_flag && ((flags ^ sorted.flags) & ~changeable) == 0) sorted.flags = flags;
    else sorted.rest.emplace_back(option);
  }
  return sorted;
}

}  // namespace steppe::kernel
