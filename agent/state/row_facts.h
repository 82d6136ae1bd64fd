#pragma once

#include <cstddef>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "agent/state/snapshot.h"

// What a row says without being decoded whole: jobs and their evaluations can be megabytes.
namespace steppe::state {

// Of the encoded job; 0 when there is none.
size_t job_bytes(const Snapshot& snapshot, std::string_view ns, std::string_view job_id);
// Of the encoded alloc with its job, about; 0 when there is none.
size_t alloc_bytes(const Snapshot& snapshot, const AllocId& id);
// The alloc that this one replaces.
std::optional<AllocId> replaced_alloc(const AllocView& alloc);
// The alloc without its job, and with its scores as carried_scores.h has them: for plans, and for those who read none.
schema::Allocation alloc_with_carried_scores(const AllocView& alloc);
// Decodes the same into a message of the caller, which may be on an arena.
void decode_with_carried_scores(const AllocView& alloc, schema::Allocation& into);
// The encoding of what a node needs to run the alloc: all but its job and its metrics.
std::string encode_for_node(const AllocView& alloc);
bool has_deployment_status(const AllocView& alloc);
// The state with no allocs but these, which are found by id alone. Kept for long, it does not keep the old versions of
// all the others' indexes. To be made and dropped on the writer's thread.
Snapshot with_only_allocs(const Snapshot& snapshot, std::span<const AllocId> ids);
// The node with its ID, HostVolumes and NodeMaxAllocs.
schema::Node brief_node(const NodeView& node);
// The evaluation without what it holds for each group, but for the first of FailedTGAllocs. Requires that it exists.
schema::Evaluation brief_eval(const Snapshot& snapshot, const EvalId& id);

}  // namespace steppe::state
