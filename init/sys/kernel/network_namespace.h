#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "init/base/result.h"
#include "init/sys/kernel/fd.h"

// Network namespaces that are held by a descriptor and by the processes in them, and mounted nowhere: one ends with the
// last of these, and takes its links along. All calls block and need CAP_SYS_ADMIN.
namespace steppe::kernel {

// Makes one, and runs `inside` there on the calling thread.
Result<Fd> make_network_namespace(const std::function<Result<>()>& inside);
Result<> in_network_namespace(const Fd& space, const std::function<Result<>()>& inside);

// Of the calling thread's namespace: a number that no other has until the machine restarts. Inode numbers are reused.
Result<uint64_t> network_namespace_cookie();

// Writes /proc/sys/`path` unless it has that value already. Those below "net" belong to the calling thread's namespace.
Result<> set_sysctl(const std::string& path, const std::string& value);

// Holds a name among the processes of this network namespace until the descriptor is closed. kExists: another has it.
Result<Fd> claim_name(const std::string& name);

}  // namespace steppe::kernel
