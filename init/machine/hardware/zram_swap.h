#pragma once

#include <optional>
#include <string>

#include "init/base/bytes.h"
#include "init/machine/hardware/finding.h"

namespace steppe::hardware {

// Returns the first page of a swap area of `size`, as mkswap(8) writes it (union swap_header, include/linux/swap.h).
std::string swap_header(Bytes size, size_t page);

// Keeps one zram device as swap, or none. It adds a device of its own, so that /dev/zram0 stays free for tasks, and
// notes it in the run directory for its successor. Requires that the module was asked for. Blocking.
Findings apply_zram(const std::string& root, const std::optional<machine::ZramSettings>& wanted);

}  // namespace steppe::hardware
