#pragma once

#include <stop_token>
#include <string>
#include <vector>

#include "agent/client/standby/generation_rules.h"
#include "agent/schema/standby.pb.h"
#include "agent/volumes/moment/file_clone.h"
#include "init/base/clock.h"

// The files below an instance's directory of copies, which home_copies.h describes. All calls block.
namespace steppe::client::copy_files {

inline constexpr const char *kMoment = "moment", *kInterim = "interim", *kComplete = "complete", *kNext = "spare";
inline constexpr const char* kDigestsSuffix = ".digests";  // names the file of a tree's volumes::DigestCache
inline constexpr const char* kNextChecksums = "spare.checksums";  // A pass would remove it from the next copy itself.

volumes::CloneLimits stoppable_limits(uint64_t keep_free, std::stop_token stop);
// Copies leave twice the node's reserve free, so that they cause no eviction. Ends with kCancelled at `stop`.
Result<volumes::CloneLimits> limits_for_copy(const std::string& directory, std::stop_token stop);

// Makes `directory`/`name`, and what it lacks above, for root alone.
Result<> make_subdirectory(const std::string& directory, const char* name);
// Absent is fine.
Result<> remove_path(const std::string& path);
Result<> remove_with_digests(const std::string& tree);
// Removes the instance's directory. No part of its complete copy outlasts a power cut under that name.
Result<> remove_instance(const std::string& directory);
// Removes all but the generations, which then have an end. The complete copy may become one: `next` is the copy that
// another node has in its place, or empty.
Result<> retire_instance(const std::string& directory, const schema::MomentManifest& next, Succession why,
                         WallTime now);
Result<> expire_generations(const std::string& directory, WallTime now);

struct Copy {
  schema::MomentManifest manifest;
  std::vector<std::string> trees = {};  // which has each of its volumes, relative to the instance's directory
};
// Returns that generation, or for "" the complete copy. That takes the volumes that it has left out from the generations.
// kNotFound if there is none.
Result<Copy> find_copy(const std::string& directory, const std::string& generation = "");

// Makes `to` equal to `from`, which nothing writes to.
Result<> clone_directory(const Clock& clock, const std::string& from, const std::string& to,
                         const volumes::CloneLimits& limits);

// Makes the next copy the base for a refresh: the complete copy, or what an interrupted refresh has left. That only saves
// traffic, since the refresh verifies every block.
Result<> prepare_next_copy(const Clock& clock, const std::string& directory, const std::stop_token& stop);
Result<> remove_next_copy(const std::string& directory);
// Syncs the next copy and exchanges it with the complete copy. A power cut leaves one of the two whole under that name.
// The former copy may become a generation. Returns the manifest that find_copy() would.
enum class Origin : uint8_t { kRefresh, kBackup };
Result<schema::MomentManifest> promote_next_copy(const std::string& directory, const schema::InstanceName& instance,
                                                 Origin origin, WallTime now);

}  // namespace steppe::client::copy_files
