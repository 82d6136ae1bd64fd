#pragma once

#include "image/build/extension.h"
#include "image/build/root.h"
#include "image/fs/tree.h"
#include "image/spec/spec.h"

namespace steppe::build {

// extension_root() for an extension with an `nvidia_driver` or `nvidia_files` block: also NVIDIA's modules with those
// of the kernel that they need, and the files of its packages. `signer` signs the modules, and may be null.
Result<fs::Tree> nvidia_root(const spec::Extension& extension, Kernel kernel, Packages& packages, const Shop& shop,
                             const Signer* signer, const Report& report);

}  // namespace steppe::build
