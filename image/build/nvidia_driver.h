#pragma once

#include "image/build/extension.h"
#include "image/build/root.h"
#include "image/fs/tree.h"
#include "image/spec/spec.h"

namespace steppe::build {

// extension_root() for an extension with an `nvidia_driver` block: also NVIDIA's modules, signed by `signer`, and those
// of the kernel that they need. `signer` may be null for an image that waives the check of modules' signatures; for
// any other that is kInvalid, before anything is compiled.
Result<fs::Tree> nvidia_root(const spec::Spec& spec, const spec::Extension& extension, Kernel kernel,
                             Packages& packages, const Shop& shop, const Signer* signer, const Report& report);

}  // namespace steppe::build
