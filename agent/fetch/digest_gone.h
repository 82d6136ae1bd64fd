#pragma once

#include "init/base/error.h"

namespace steppe::registry {

// A pull fails with this if the registry has dropped a pinned digest, and another image exists under its tag.
inline constexpr Code kDigestGone = Code::kExists;

}  // namespace steppe::registry
