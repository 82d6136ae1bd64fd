#include "init/machine/host/trim.h"

#include <fcntl.h>
#include <linux/fs.h>
#include <sys/ioctl.h>

#include <set>

#include "init/base/or_default.h"
#include "init/sys/kernel/host_file.h"
#include "init/sys/kernel/mount_syntax/options.h"
#include "init/sys/kernel/mounts.h"

namespace steppe::host {

Bytes trim_file_systems(bool with_cards) {
  Bytes trimmed;
  std::set<std::string> devices;
  for (const kernel::MountEntry& mount : or_default(kernel::read_mountinfo())) {
    if (!with_cards && mount.source.starts_with("/dev/mmcblk")) continue;
    // A loop device would give up the space that was set aside for its volume.
    const bool on_disk = mount.source.starts_with("/dev/") && !mount.source.starts_with("/dev/loop");
    const bool read_only = (kernel::sort_mount_options(mount.options).flags & MS_RDONLY) != 0;
    if (!on_disk || read_only || !devices.insert(mount.device).second) continue;

    const Result<kernel::Fd> top = kernel::open_host(mount.target, O_RDONLY | O_DIRECTORY);
    fstrim_range range{.start = 0, .len = UINT64_MAX, .minlen = 1 << 20};
    if (top.ok() && ::ioctl(top->get(), FITRIM, &range) == 0) trimmed.count += range.len;
  }
  return trimmed;
}

}  // namespace steppe::host
