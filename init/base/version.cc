#include "init/base/version.h"

namespace steppe {

// The agent replaces this by the definition from tools/stamp.cmake. Other programs keep it, so that a commit does not
// link every test again.
[[gnu::weak]] std::string_view program_version() { return kReleaseVersion; }

}  // namespace steppe
