#pragma once

#include <memory>
#include <string>

#include "drivers/launcher/launcher_driver.h"

namespace steppe::qemu {

// Runs a virtual machine from a disk image. The emulator is isolated as a task of `exec` is, by `isolation`: a job's
// `args` can make it open any file, and so it sees no more than the task's directories and `options.image_paths`.
std::unique_ptr<drivers::Driver> make_driver(launcher::Isolation isolation, drivers::QemuOptions options,
                                             std::string search_path);

}  // namespace steppe::qemu
