#pragma once

#include <string>
#include <vector>

#include "init/machine/host_config.h"
#include "init/sys/kernel/beneath.h"

// Carries out the `kernel` block. `root` is "/" but in tests. Each problem is a sentence for the machine's owner.
namespace steppe::host {

// Returns the problem that Sysctls reports for such a value.
std::string refused_sysctl(const std::string& name, const std::string& value);

class Sysctls {
 public:
  explicit Sysctls(std::string root) : root_(std::move(root)) {}

  // Writes what has not been written yet, and restores what is no longer wanted. A setting of a module or a link exists
  // only once that does, so the call is repeated.
  std::vector<std::string> apply(const machine::TextMap& wanted);

 private:
  struct Written {
    std::string original, value;
  };
  std::string root_;
  std::map<std::string, Written> written_;
};

// For modules that are loaded from now on (boot::kModuleParameters).
Result<> keep_module_parameters(const kernel::Beneath& run, const machine::KernelSettings& settings);
// For a module that is loaded, through sysfs.
std::vector<std::string> set_module_parameters(const std::string& root, const std::string& module,
                                               const machine::TextMap& parameters);

}  // namespace steppe::host
