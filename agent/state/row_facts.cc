#include "agent/state/row_facts.h"

#include <utility>

#include "agent/schema/node.pb.h"
#include "agent/schema/plan.pb.h"
#include "agent/state/alloc_codec.h"
#include "agent/state/alloc_encoder.h"
#include "agent/state/encoding/wire_fields.h"
#include "agent/state/job_key.h"
#include "agent/state/root.h"

namespace steppe::state {

size_t job_bytes(const Snapshot& snapshot, std::string_view ns, std::string_view job_id) {
  const JobRow* row = snapshot.root().jobs.find(job_key(ns, job_id));
  return row == nullptr ? 0 : row->spec().bytes.size();
}

size_t alloc_bytes(const Snapshot& snapshot, const AllocId& id) {
  const AllocRow* row = snapshot.root().allocs.find(id);
  return row == nullptr ? 0 : row->tail().size() + row->placement->tail().size() + row->placement->spec->bytes.size();
}

std::optional<AllocId> replaced_alloc(const AllocView& alloc) {
  const std::string_view text = previous_allocation(*alloc.row().placement);
  if (text.empty()) return std::nullopt;
  const Result<Uuid> previous = Uuid::parse(text);
  return previous.ok() ? std::optional(AllocId(*previous)) : std::nullopt;
}

schema::Allocation alloc_with_carried_scores(const AllocView& alloc) {
  return decode_alloc(alloc.row(), Scores::kCarried);
}

void decode_with_carried_scores(const AllocView& alloc, schema::Allocation& into) {
  decode_alloc_into(alloc.row(), Scores::kCarried, into);
}

std::string encode_for_node(const AllocView& alloc) {
  WireOut out;
  encode_alloc(alloc.row(), out, WithMetrics::kNo);
  return std::string(out.bytes());
}

bool has_deployment_status(const AllocView& alloc) {
  return wire_content(alloc.row().tail(), schema::Allocation::kDeploymentStatusFieldNumber).data() != nullptr;
}

Snapshot with_only_allocs(const Snapshot& snapshot, std::span<const AllocId> ids) {
  Root others = snapshot.root();
  others.allocs = {};
  others.allocs_by_node = others.allocs_by_job = others.allocs_by_eval = others.allocs_by_deployment = {};
  const std::shared_ptr<Root> root(new Root(others.share()), [](Root* dropped) {
    Reclaimer at_once;
    dropped->release(at_once);
    delete dropped;
  });

  Reclaimer reclaimer;
  for (uint32_t ordinal = 0; ordinal < ids.size(); ++ordinal) {
    const AllocRow* row = snapshot.root().allocs.find(ids[ordinal]);
    if (row == nullptr) continue;
    root->allocs.keys.insert(reclaimer, ids[ordinal], ordinal);
    root->allocs.rows.set(reclaimer, ordinal, const_cast<AllocRow*>(row));
  }
  return Snapshot(root);
}

schema::Node brief_node(const NodeView& node) {
  using Node = schema::Node;
  std::string kept;
  WireFields fields(node.row().bytes);
  for (WireField field; fields.next(field);) {
    const int number = field.number;
    if (number == Node::kIdFieldNumber || number == Node::kHostVolumesFieldNumber ||
        number == Node::kNodeMaxAllocsFieldNumber)
      kept += field.whole;
  }
  return decode<Node>(kept);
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
