#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "init/base/clock.h"
#include "init/base/result.h"

// Raises `module.sig_enforce` and `lockdown` for an image that has NVIDIA's modules. Either setting makes the kernel
// refuse a module whose key it does not know (kernel/module/signing.c), so such an image does not have them as kernel
// arguments. Both can be raised at run time, and neither can be lowered.
//
//   state    event                                   -> state  why
//   begin    the image names no late argument        raised    the kernel has them from its command line
//   begin    no NVIDIA card                          raised    there is nothing to wait for
//   begin    the kernel enforces one of them         raised    Secure Boot: only the key in db loads the modules
//   begin    otherwise                               waiting   only programs of the signed image run, with no network
//   waiting  raise(), before the network and tasks   raised
//   waiting  kMaxWait has passed                     raised    a disk or a driver hangs
//   any      the kernel does not show the new value  failed    raise() tries again, and its caller starts nothing
namespace steppe::boot {

inline constexpr std::string_view kLateArguments[] = {"module.sig_enforce", "lockdown"};

// In the image's root: a line NAME=VALUE for each of kLateArguments that PID 1 raises.
inline constexpr std::string_view kLateArgumentsFile = "usr/lib/steppe/late-arguments";
// Exists if this boot has waited for NVIDIA's modules.
inline constexpr std::string_view kWaitedForDriverFile = "run/steppe/waited-for-driver";

// What the running kernel has for one of kLateArguments, as its command line would spell it: "0" or "1"; "none",
// "integrity" or "confidentiality". Empty if it cannot be read, and for any other name. `root` is "/" but in tests.
std::string late_argument_in_force(const std::string& root, std::string_view name);

// Writes to a file of sysfs or securityfs.
Result<> write_kernel_file(const std::string& path, std::string_view value);

class Lockdown {
 public:
  static constexpr Duration kMaxWait = std::chrono::minutes(5);
  using Write = std::function<Result<>(const std::string& path, std::string_view value)>;
  using Say = std::function<void(std::string_view line)>;

  Lockdown(std::string root, Write write, Say say);

  // Once, before the first service. Needs sysfs and securityfs.
  void begin();
  // kMaxWait starts with the first call.
  void tick(MonoTime now);
  // Succeeds only if the kernel shows every value. May be repeated.
  Result<> raise();

 private:
  bool can_use_driver() const;
  Result<> raise_one(std::string_view name, std::string_view value) const;
  void raise_or_say();

  std::string root_;
  Write write_;
  Say say_;
  std::optional<MonoTime> deadline_;
  bool is_waiting_ = false, is_raised_ = false;
};

}  // namespace steppe::boot
