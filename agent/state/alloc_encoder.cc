#include "agent/state/alloc_encoder.h"

#include "agent/state/alloc_codec.h"
#include "agent/state/encoding/score_pack.h"
#include "agent/state/encoding/wire_fields.h"

namespace steppe::state {
namespace {

// The fields of a stored message, which encode() wrote in the order of their numbers.
class StoredFields {
 public:
  explicit StoredFields(std::string_view bytes) : fields_(bytes) { skip(); }

  int number() const { return next_.number; }  // INT32_MAX at the end
  std::string_view content() const { return next_.content; }
  void skip() {
    if (!fields_.next(next_)) next_.number = INT32_MAX;
  }
  void copy_below(int number, WireOut& out) {
    for (; next_.number < number; skip()) out.raw(next_.whole);
  }

 private:
  WireFields fields_;
  WireField next_;
};

void encode_metrics(std::string_view metrics, std::string_view scores, WireOut& out) {
  const size_t begun = out.begin(schema::Allocation::kMetricsFieldNumber);
  StoredFields fields(metrics);
  fields.copy_below(schema::AllocMetric::kScoreMetaDataFieldNumber, out);
  STEPPE_ASSERT(encode_packed_scores(scores, out));
  fields.copy_below(INT32_MAX, out);
  out.end(begun);
}

// The field `number`, if the rows hold it in a column.
void encode_column(const AllocRow& row, int number, WireOut& out) {
  using Alloc = schema::Allocation;
  const Placement& placed = *row.placement;
  const auto put_text = [&](std::string_view value) {
    if (!value.empty()) out.text(number, value);
  };
  const auto put_number = [&](auto value) {
    if (value != 0) out.number(number, static_cast<uint64_t>(value));
  };

  switch (number) {
    case Alloc::kIdFieldNumber: return out.id(number, placed.id);
    case Alloc::kNamespaceFieldNumber: return put_text(placed.spec->ns);
    case Alloc::kEvalIdFieldNumber: return out.id(number, placed.eval_id);
    case Alloc::kNameFieldNumber: return put_text(placed.name_index == Placement::kNoIndex ? "" : alloc_name(placed));
    case Alloc::kNodeIdFieldNumber: return out.id(number, placed.node_id);
    case Alloc::kJobIdFieldNumber: return put_text(placed.spec->id);
    case Alloc::kTaskGroupFieldNumber: return put_text(task_group(placed));
    case Alloc::kDesiredStatusFieldNumber: return put_text(text(row.desired));
    case Alloc::kClientStatusFieldNumber: return put_text(text(row.client));
    case Alloc::kDeploymentIdFieldNumber:
      return put_text(placed.deployment_id.nil() ? "" : placed.deployment_id.text());
    case Alloc::kCreateIndexFieldNumber: return put_number(placed.create_index);
    case Alloc::kModifyIndexFieldNumber: return put_number(row.modify_index);
    case Alloc::kAllocModifyIndexFieldNumber: return put_number(row.alloc_modify_index);
    case Alloc::kCreateTimeFieldNumber: return put_number(placed.create_time);
    case Alloc::kModifyTimeFieldNumber: return put_number(row.modify_time);
    default: return;
  }
}

}  // namespace

void encode_alloc(const AllocRow& row, WireOut& out, WithMetrics metrics) {
  using Alloc = schema::Allocation;
  const auto [message, scores] = stored_parts(*row.placement);
  StoredFields fixed(message), changing(row.tail());

  for (int number = 1; number <= Alloc::kModifyTimeFieldNumber; ++number) {
    const bool at_metrics = number == Alloc::kMetricsFieldNumber && fixed.number() == number;
    if (at_metrics && metrics == WithMetrics::kNo) {
      fixed.skip();
    } else if (at_metrics && !scores.empty()) {
      encode_metrics(fixed.content(), scores, out);
      fixed.skip();
    }
    fixed.copy_below(number + 1, out);
    changing.copy_below(number + 1, out);
    encode_column(row, number, out);
  }
  fixed.copy_below(INT32_MAX, out);
  changing.copy_below(INT32_MAX, out);
}

}  // namespace steppe::state
