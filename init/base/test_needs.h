#pragma once

// For tests: what the build root has, and a plain host or a container may lack.

#include <sys/syscall.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <string>

namespace steppe {

// Docker's default filter of system calls answers clone3 with ENOSYS.
inline bool has_clone3() { return ::syscall(SYS_clone3, nullptr, 0) >= 0 || errno != ENOSYS; }

inline bool is_on_path(const std::string& program) {
  return std::system(("command -v " + program + " >/dev/null").c_str()) == 0;
}

}  // namespace steppe
