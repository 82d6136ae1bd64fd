#pragma once

#include "agent/server/content/rows.h"
#include "init/base/result.h"

namespace steppe::content {

// Refuses a job whose artifacts no node could get or run: a path on the submitter's machine, an upload that the
// namespace lacks, or a program for an architecture that no node of its pool has. Pure.
Result<> check_artifacts(const state::Snapshot& snapshot, std::string_view space, const schema::Job& job);

}  // namespace steppe::content
