#pragma once

#include <memory>
#include <string>
#include <vector>

#include "init/sys/kernel/fd.h"

namespace steppe::oci {

// A detached overlay of `layers` for ExecRequest::tool_root, without set-id programs and devices. Its writable layer
// lies in the attempt's directory `scratch`, and is removed with the last copy of the result. Both block.
Result<std::shared_ptr<const kernel::Fd>> mount_tool_image(const std::vector<std::string>& layers,
                                                           const std::string& scratch);

}  // namespace steppe::oci
