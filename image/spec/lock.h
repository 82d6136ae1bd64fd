#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "image/spec/spec.h"
#include "init/base/result.h"

namespace steppe::spec {

// What a package is fetched for. kHeaders is asked for by the kernel's name, and gives all that compiling a module for
// the locked kernel takes. kPrograms is asked for as EXTENSION:PACKAGE, and gives that with its dependencies. kNvidia is locked
// only where the chosen version of NVIDIA's driver has the package; "branch:580" is asked for with it.
enum class Role : uint8_t { kKernel, kRoot, kTask, kExtension, kBoot, kHeaders, kPrograms, kNvidia };
std::string_view role_name(Role role);

struct LockedPackage {
  Role role = Role::kKernel;
  std::string name, version, architecture, digest;  // SHA-256 of the package file, hexadecimal
  std::string extension = {};                       // of kPrograms; in the file the name is EXTENSION:NAME
  friend auto operator<=>(const LockedPackage&, const LockedPackage&) = default;
};

// The file beside a spec that pins what its packages are. Text, one record a line:
//   steppe-lock 1
//   asked ROLE NAME
//   package ROLE NAME VERSION ARCHITECTURE SHA256
struct Lock {
  std::vector<LockedPackage> packages;              // sorted
  std::vector<std::pair<Role, std::string>> asked;  // what the spec wanted when it was made, sorted
};

std::string write_lock(const Lock& lock);
// kInvalid names the line; kUnsupported is a newer version of the format.
Result<Lock> parse_lock(std::string_view text, const std::string& file);

// The `programs` blocks of all extensions, enabled or not, by extension.
std::map<std::string, TaskRoot> program_layers(const Spec& spec);
// Of all extensions, enabled or not.
NvidiaPackages nvidia_packages(const Spec& spec);
// Those of `names` that the lock has, in that order.
std::vector<const LockedPackage*> locked_nvidia_packages(const Lock& lock, const TextList& names);
// What the spec wants from Debian, sorted: compared with Lock::asked.
std::vector<std::pair<Role, std::string>> wanted_packages(const Spec& spec);
// kInvalid, with the difference and what to do, when the lock was made for other wishes.
Result<> check_lock(const Spec& spec, const Lock& lock, const std::string& file);
// Takes out what the tasks do without (task_root.without); a lock that was made before the spec said so has it.
void leave_out(const TaskRoot& task_root, Lock& lock);
// Takes out what only blocks with `enabled = false` name: a build neither fetches nor opens it.
void leave_out_disabled(const Spec& spec, Lock& lock);

// "image/steppe.hcl" -> "image/steppe.lock", for other architectures than amd64 "image/steppe.arm64.lock": one spec may be
// for several. With a kernel from backports "image/steppe.arm64.backports.lock". With archive.nvidia_repository
// "image/steppe.nvidia.lock".
std::string lock_path(const Spec& spec);

}  // namespace steppe::spec
