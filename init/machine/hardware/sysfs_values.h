#pragma once

#include <map>
#include <string>
#include <string_view>

#include "init/base/result.h"
#include "init/machine/hardware/finding.h"

namespace steppe::hardware {

Result<> write_sysfs(const std::string& path, std::string_view value);
// Returns a file's value, or "". Of a list such as "always [madvise] never" it returns the chosen word.
std::string read_sysfs(const std::string& path);

// Keeps files of sysfs at their configured values. `root` is "/" but in tests. Blocking.
class SysfsValues {
 public:
  explicit SysfsValues(std::string root) : root_(std::move(root)) {}

  // Writes what has not been written yet, and restores what is no longer wanted. Devices come and go, so the call is
  // repeated. Where two patterns match a file, the one with fewer '*' counts.
  Findings apply(const machine::TextMap& wanted);

 private:
  struct Written {
    std::string original, value;
    uint64_t inode = 0;  // A device that was plugged in again has another.
  };

  Result<> write(const std::string& path, const std::string& value);

  std::string root_;
  std::map<std::string, Written> written_;
};

}  // namespace steppe::hardware
