#pragma once

#include <stop_token>
#include <string>
#include <vector>

#include "agent/schema/standby.pb.h"
#include "agent/volumes/moment/file_clone.h"
#include "init/base/clock.h"

// The files below an instance's directory of copies, which home_copies.h describes. All calls block.
namespace steppe::client::copy_files {

inline constexpr const char *kMoment = "moment", *kInterim = "interim", *kComplete = "complete", *kSpare = "spare";
inline constexpr const char* kDigestsSuffix = ".digests";  // names the file of a tree's volumes::DigestCache

// Copies leave twice the node's reserve free, so that they cause no eviction. Ends with kCancelled at `stop`.
Result<volumes::CloneLimits> limits_for_copy(const std::string& directory, std::stop_token stop);

// Makes `directory`/`name`, and what it lacks above, for root alone.
Result<> make_subdirectory(const std::string& directory, const char* name);
// Absent is fine.
Result<> remove_path(const std::string& path);
Result<> remove_with_digests(const std::string& tree);
// Removes the instance's directory. No part of its complete copy outlasts a power cut under that name.
Result<> remove_instance(const std::string& directory);
// kNotFound if there is no complete copy.
Result<schema::MomentManifest> complete_manifest(const std::string& directory);
// The same, but kCorrupt unless each volume has as many files and bytes as when the copy was completed.
Result<schema::MomentManifest> checked_manifest(const std::string& directory);

// Makes `to` equal to `from`, which nothing writes to.
Result<> clone_directory(const Clock& clock, const std::string& from, const std::string& to,
                         const volumes::CloneLimits& limits);

// Makes the spare the base for a refresh: the complete copy, or what an interrupted refresh has left. That only saves
// traffic, since the refresh verifies every block.
Result<> prepare_spare(const Clock& clock, const std::string& directory, const std::stop_token& stop);
Result<> remove_spare(const std::string& directory);
// Syncs the spare and exchanges it with the complete copy. A power cut leaves one of the two whole under that name.
Result<schema::MomentManifest> promote_spare(const std::string& directory, const schema::InstanceName& instance);

struct Installation {
  std::string id;
  bool replace = false;
  schema::MomentManifest manifest;  // each volume's data has the path to install it at
};
// Changes no volume before all are known to be empty or replaceable. The file "installation" records how far the
// installation with this id has come, so that a repeat neither refuses its own files nor overwrites a task's.
Result<> install(const Clock& clock, const std::string& directory, const Installation& installation,
                 const std::stop_token& stop);

}  // namespace steppe::client::copy_files
