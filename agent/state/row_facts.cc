#include "agent/state/row_facts.h"

#include <utility>

#include "agent/schema/plan.pb.h"
#include "agent/state/alloc_codec.h"
#include "agent/state/job_key.h"
#include "agent/state/root.h"
#include "agent/state/wire_fields.h"

namespace steppe::state {

size_t job_bytes(const Snapshot& snapshot, std::string_view ns, std::string_view job_id) {
  const JobRow* row = snapshot.root().jobs.find(job_key(ns, job_id));
  return row == nullptr ? 0 : row->spec().bytes.size();
}

size_t alloc_bytes(const Snapshot& snapshot, const AllocId& id) {
  const AllocRow* row = snapshot.root().allocs.find(id);
  return row == nullptr ? 0 : row->tail().size() + row->placement->tail().size() + row->placement->spec->bytes.size();
}

std::optional<AllocId> replaced_alloc(const Snapshot& snapshot, const AllocId& id) {
  const AllocRow* row = snapshot.root().allocs.find(id);
  const std::string_view text = row == nullptr ? std::string_view() : previous_allocation(*row->placement);
  if (text.empty()) return std::nullopt;
  const Result<Uuid> previous = Uuid::parse(text);
  return previous.ok() ? std::optional(AllocId(*previous)) : std::nullopt;
}

schema::Evaluation brief_eval(const Snapshot& snapshot, const EvalId& id) {
  using Eval = schema::Evaluation;
  const EvalRow* row = snapshot.root().evals.find(id);
  STEPPE_ASSERT(row != nullptr);
  std::string kept;
  bool failed = false;
  WireFields fields(row->bytes);
  for (WireField field; fields.next(field);) {
    if (field.number == Eval::kQueuedAllocationsFieldNumber || field.number == Eval::kPlanAnnotationsFieldNumber)
      continue;
    if (field.number == Eval::kFailedTgAllocsFieldNumber && std::exchange(failed, true)) continue;
    kept += field.whole;
  }
  return decode<Eval>(kept);
}

}  // namespace steppe::state
