#pragma once

#include <string>

#include "image/build/root.h"
#include "image/fs/tree.h"
#include "image/spec/spec.h"

namespace steppe::build {

// nvidia.ko and nvidia-uvm.ko for the locked kernel, whose release is `release`: stripped, and not signed.
//
// Compiling takes minutes, so the result is kept in STORE/modules under a digest of all that went into it: the sources,
// the locked headers, the compiler's version and make's arguments. A kept file that is damaged is compiled again. A
// compilation that failed or was interrupted continues where it stopped.
Result<fs::Tree> compile_nvidia_modules(const spec::NvidiaDriver& driver, const std::string& release,
                                        Packages& packages, Workbench& bench, const Report& report);

}  // namespace steppe::build
