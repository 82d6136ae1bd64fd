#pragma once

#include <optional>
#include <string>

#include "init/base/result.h"
#include "init/io/wait.h"

namespace steppe::restic {

struct Version {
  uint64_t major = 0, minor = 0;
  friend auto operator<=>(const Version&, const Version&) = default;
};

// Repositories are compressed, which an older restic cannot read.
inline constexpr Version kOldestVersion{0, 14};
inline constexpr Version kFirstWithSparseRestore{0, 15};

// A node has this attribute while its restic is too old. The value is check_version()'s message.
inline constexpr const char* kTooOldAttribute = "unique.storage.restic_too_old";
// A node with this attribute makes trial restores, and takes a restore's volumes from several backups.
inline constexpr const char* kVerifiesAttribute = "storage.backup_verify";

// Reads the output of `restic version`.
std::optional<Version> parse_version(std::string_view output);
// kUnsupported says what to install.
Result<> check_version(Version version);
// Asks this host's restic. One that does not tell counts as kOldestVersion. kUnsupported without restic. Loop thread.
io::Task<Result<Version>> installed_version(io::Loop& loop, std::stop_token stop);
// kUnsupported if this host has no restic, or one that is too old.
io::Task<Result<>> check_installed(io::Loop& loop, std::stop_token stop);

}  // namespace steppe::restic
