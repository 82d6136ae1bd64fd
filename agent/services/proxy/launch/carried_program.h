#pragma once

#include <string>
#include <string_view>

#include "init/base/result.h"
#include "init/sys/kernel/fd.h"

namespace steppe::proxy {

// Opens the file steppe-proxy in `directory`, after replacing it unless it holds `program`. A node's sidecars share that file's
// pages, and those that run keep the one that they started from. Blocks. Several processes may call it at once.
Result<kernel::Fd> unpack_program(const std::string& directory, std::string_view program);

// Replaces this process with the steppe-proxy that it carries. Returns only if it cannot, as on a full disk or a noexec mount.
Result<> execute_carried_program(const std::string& directory);

}  // namespace steppe::proxy
