#pragma once

#include "init/base/bytes.h"

namespace steppe::host {

// Tells every disk with a writable file system which of its blocks are free, as fstrim(8) does. Thin disks shrink, and
// flash stays fast. Returns how much that was; disks that take no discards are left out. Blocks, maybe for minutes.
// An SD card does nothing else meanwhile.
Bytes trim_file_systems(bool with_cards);

}  // namespace steppe::host
