#pragma once

#include <string>
#include <string_view>

#include "init/base/result.h"

namespace steppe::boot {

// Modules that the image builder compiled lie below this directory. Beside a signed one, a file with this suffix names
// the key, for the message when the kernel does not know it.
inline constexpr std::string_view kCompiledModules = "extra/", kSignerSuffix = ".signer";

// Loads one uncompressed kernel module, named below the open directory (finit_module(2)); the path may have neither a
// leading slash nor a ".." part, and no symlink leads out. A module that is loaded already is fine. kDenied: its signature
// is not one this kernel accepts; kNotFound: no such file. The kernel runs the module's start code within the call.
// Needs CAP_SYS_MODULE. `parameters`, each followed by a space, come before those of kModuleParameters.
Result<> load_module_file(int directory, std::string_view path, std::string_view parameters = {});

// Whether the kernel runs the module of this file, by its directory below `modules`. False while it is still loading.
bool is_module_live(std::string_view path, std::string_view modules = "/sys/module");

// A name of a list of files: not empty, at most 255 bytes, no '/', not "." or "..", printable ASCII.
bool plain_file_name(std::string_view name);

// Loads the modules that the directory's file "order" names, one file name a line, in that order. At most 64 lines of
// 4 KiB in all (kExhausted). A module that the kernel refuses (no such hardware: ENODEV) does not stop the others: the
// first such error is returned after the last line.
Result<> load_modules_in_order(int directory);

// One file for each module that the machine's configuration has parameters for, by the module's name with '_' for '-'.
inline constexpr std::string_view kModuleParameters = "/run/steppe/module-parameters";

}  // namespace steppe::boot
