#pragma once

#include <string>
#include <vector>

#include "agent/server/content/rows.h"
#include "init/base/result.h"

namespace steppe::content {

// Refuses a job whose artifacts no node could get or run: a path on the submitter's machine, an upload that the
// namespace lacks, or a program for an architecture that no node of its pool has. Pure.
Result<> check_artifacts(const state::Snapshot& snapshot, std::string_view space, const schema::Job& job);

// Returns a warning for each pushed image or uploaded artifact of the version of which no server has all files. It is
// no refusal, since a node may still have them. Pure.
std::vector<std::string> warnings_of_missing(const state::Snapshot& snapshot, const schema::Job& job);

}  // namespace steppe::content
