#include "agent/state/encoding/carried_scores.h"

#include <google/protobuf/unknown_field_set.h>

#include <algorithm>
#include <array>

#include "agent/schema/alloc.pb.h"
#include "agent/state/encoding/score_pack.h"
#include "init/base/assert.h"
#include "init/base/bytes.h"

namespace steppe::state {
namespace {

constexpr int kCarriedScoresField = 1000;
constexpr size_t kPackedNodeBytes = sizeof(Uuid) + sizeof(double) + 1, kPackedScoreBytes = 1 + sizeof(double);
constexpr std::array kAlphabetical{ScoreName::kSpread, ScoreName::kBinpack, ScoreName::kAntiAffinity,
                                   ScoreName::kAffinity, ScoreName::kReschedulePenalty};

// Only these bytes come out the same when a snapshot unpacks and packs them.
bool can_be_carried(std::string_view packed) {
  if (packed.empty() || packed.front() == 0) return false;

  size_t at = 1;
  for (auto nodes = static_cast<uint8_t>(packed.front()); nodes > 0; --nodes) {
    at += kPackedNodeBytes;
    if (at > packed.size()) return false;

    const auto* allowed = kAlphabetical.begin();
    for (auto scores = static_cast<uint8_t>(packed[at - 1]); scores > 0; --scores, at += kPackedScoreBytes) {
      if (at >= packed.size()) return false;
      allowed = std::find(allowed, kAlphabetical.end(), static_cast<ScoreName>(packed[at]));
      if (allowed == kAlphabetical.end()) return false;
      ++allowed;
    }
  }
  return at == packed.size();
}

}  // namespace

void add_node_scores(const Uuid& node, double norm_score, std::span<const NamedScore> scores, std::string& packed) {
  const size_t begin = std::max<size_t>(packed.size(), 1);
  packed.resize(begin + kPackedNodeBytes + scores.size() * kPackedScoreBytes);
  ++packed.front();

  char* at = packed.data() + begin;
  store_le(at, node);
  store_le(at + sizeof(Uuid), norm_score);
  at += kPackedNodeBytes;
  at[-1] = static_cast<char>(scores.size());
  for (const NamedScore& score : scores) {
    *at = static_cast<char>(score.name);
    store_le(at + 1, score.value);
    at += kPackedScoreBytes;
  }
}

void carry_scores(std::string_view packed, schema::AllocMetric& metric) {
  if (!can_be_carried(packed)) {
    STEPPE_ASSERT(unpack_scores(packed, metric));
    return;
  }
  auto* fields = schema::AllocMetric::GetReflection()->MutableUnknownFields(&metric);
  fields->AddLengthDelimited(kCarriedScoresField)->assign(packed);
}

std::string take_carried_scores(schema::AllocMetric& metric) {
  const auto* reflection = schema::AllocMetric::GetReflection();
  if (reflection->GetUnknownFields(metric).field_count() != 1 || !metric.score_meta_data().empty()) return {};

  auto* fields = reflection->MutableUnknownFields(&metric);
  google::protobuf::UnknownField& field = *fields->mutable_field(0);
  if (field.number() != kCarriedScoresField || field.type() != google::protobuf::UnknownField::TYPE_LENGTH_DELIMITED)
    return {};
  if (!can_be_carried(field.length_delimited())) return {};

  std::string packed = std::move(*field.mutable_length_delimited());
  fields->Clear();
  return packed;
}

void expand_carried_scores(schema::AllocMetric& metric) {
  const std::string packed = take_carried_scores(metric);
  if (!packed.empty()) STEPPE_ASSERT(unpack_scores(packed, metric));
}

}  // namespace steppe::state
