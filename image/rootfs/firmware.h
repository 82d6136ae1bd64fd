#pragma once

#include <vector>

#include "image/fs/tree.h"
#include "image/spec/spec.h"
#include "init/base/result.h"

namespace steppe::rootfs {

// Checks that every firmware file which a module names is there, optional (image/spec/module_needs.h) or waived.
// A machine may use any extension alone. So a module's firmware counts in the module's own tree, in the root, and in
// extensions that have no modules. kNotFound lists what is missing, and the line of the spec that would waive it.
Result<> check_firmware(const fs::Tree& root, const std::vector<const fs::Tree*>& extensions,
                        const spec::TextList& waived);

}  // namespace steppe::rootfs
