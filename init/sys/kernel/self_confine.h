#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "init/base/result.h"

namespace steppe::kernel {

// What keeps a confined process from the files that it was not given.
enum class FileGuard : uint8_t {
  kNone,
  kOwnRoot,   // a root that holds nothing else (own_root.h)
  kLandlock,
};

// What a process that reads hostile input gives up, for good, before it reads it. Called while it has one thread.
struct Confinement {
  // Directories and files it may read, and directories it may change. All others are out of reach behind a guard.
  std::vector<std::string> readable;
  std::vector<int> writable;  // directory descriptors
  uint64_t max_file_size = 0;       // RLIMIT_FSIZE; 0: as it is
  uint64_t max_open_files = 256;    // RLIMIT_NOFILE
  uint64_t max_cpu_seconds = 0;     // RLIMIT_CPU; 0: as it is
  FileGuard strongest = FileGuard::kLandlock;  // the weaker ones are for where it cannot be had
  uint64_t capabilities = 0;  // kept, a bit each; only behind a root of its own, which governs chown and chmod too
};

// no_new_privs, every other capability dropped, the strongest guard that can be had, and a seccomp filter under which exec, ptrace,
// mounting, namespaces, modules, bpf, io_uring and the like answer EPERM. No guard is no error: kernels without Landlock do
// not let everybody mount, containers least of all.
struct Confined {
  FileGuard files = FileGuard::kNone;
};
Result<Confined> confine_self(const Confinement& wanted);

}  // namespace steppe::kernel
