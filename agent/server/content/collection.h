#pragma once

#include <string>
#include <vector>

#include "agent/endpoint/failure.h"
#include "agent/schema/log.pb.h"
#include "agent/server/content/needs.h"
#include "init/base/clock.h"

// Decides which rows of content end. Each write fails if its row has changed since the snapshot. Pure.
namespace steppe::content {

using Writes = std::vector<schema::ItemWrite>;

// A push has this long to get its tag or its job.
inline constexpr Duration kUnusedKept = std::chrono::days(1);
// After a restore the owner has this long to run the jobs again that the snapshot lacks.
inline constexpr Duration kKeptAfterRestore = std::chrono::days(7);

// Whether rows and files that nothing needs may be removed.
bool may_collect(const state::Snapshot& snapshot, WallTime now);

// Erases what was stored before `stored_before`, and what neither a tag nor a job's version needs.
Writes unneeded_rows(const state::Snapshot& snapshot, WallTime stored_before);

uint64_t kept_pull_bytes(const state::Snapshot& snapshot);
// Erases kept pulls until they have at most `limit` bytes. Those that no job needs go first, and of each kind the oldest.
enum class Needed : uint8_t { kStay, kMayGo };
Writes excess_pulls(const state::Snapshot& snapshot, uint64_t limit, Needed needed);

// Removes a tag, a digest of a repository, or an artifact. 404 if there is none, and 409 while a job's version needs it.
endpoint::Outcome<Writes> removal_writes(const state::Snapshot& snapshot, std::string_view space,
                                         const schema::ContentRemoveRequest& request);

}  // namespace steppe::content
