#pragma once

#include <cstddef>
#include <optional>
#include <string_view>

#include "agent/state/snapshot.h"

// What a row says without being decoded whole: jobs and their evaluations can be megabytes.
namespace steppe::state {

// Of the encoded job; 0 when there is none.
size_t job_bytes(const Snapshot& snapshot, std::string_view ns, std::string_view job_id);
// Of the encoded alloc with its job, about; 0 when there is none.
size_t alloc_bytes(const Snapshot& snapshot, const AllocId& id);
// The alloc that this one replaces.
std::optional<AllocId> replaced_alloc(const Snapshot& snapshot, const AllocId& id);
// The evaluation without what it holds for each group, but for the first of FailedTGAllocs. Requires that it exists.
schema::Evaluation brief_eval(const Snapshot& snapshot, const EvalId& id);

}  // namespace steppe::state
