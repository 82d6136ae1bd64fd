#pragma once

#include <filesystem>
#include <map>
#include <string>

#include "tests/cluster/mutants.h"

namespace steppe::cluster {

// Takes the place of the program restic, since a simulated machine starts no process. A backup is one object with all
// files, and a snapshot that names it. Both go through the product's tickets and rights to a real directory. It keeps
// every backup.
class SimRestic {
 public:
  using Files = std::map<std::string, std::string>;  // by relative path; that of a directory ends with a slash

  // Only one exists at a time.
  explicit SimRestic(Mutant mutant);
  ~SimRestic();
  SimRestic(const SimRestic&) = delete;
  SimRestic& operator=(const SimRestic&) = delete;

  const std::filesystem::path& target() const { return target_; }
  // Reads a backup straight from the target.
  Files files_of(const std::string& repository, const std::string& id) const;

 private:
  std::filesystem::path target_;
};

}  // namespace steppe::cluster
