#pragma once

#include <optional>
#include <string>

#include "agent/volumes/moment/file_clone.h"

// Updates a reflinked clone by the extents that it no longer shares. The calls block.
//
// XFS takes one transaction for each extent that it clones, and holds up the file's writers meanwhile. Each write to a shared
// block splits an extent, so a busy database soon takes seconds to clone whole. Listing its extents is far cheaper.
namespace steppe::volumes {

// Makes `target` equal to `source`, and returns how many ranges it has cloned. Absent: that cannot be done, as on another
// file system than XFS or because the source has shrunk meanwhile. The target's content is then unspecified.
Result<std::optional<size_t>> relink_changed_extents(const kernel::Fd& source, const kernel::Fd& target,
                                                     const std::string& name, const CloneLimits& limits);

}  // namespace steppe::volumes
