#include "agent/state/encoding/score_pack.h"

#include <algorithm>
#include <array>
#include <bit>
#include <vector>

#include "agent/schema/alloc.pb.h"
#include "agent/state/encoding/wire_fields.h"
#include "init/base/bytes.h"
#include "init/base/ids.h"

namespace steppe::state {
namespace {

// The code of a name is its place here plus one. Append only: codes are in persisted snapshots.
constexpr std::array<std::string_view, 8> kNames{"binpack",       "job-anti-affinity", "node-reschedule-penalty",
                                                 "node-affinity", "allocation-spread", "devices",
                                                 "preemption",    "normalized-score"};

template <class T>
void put(WireOut& out, T value) {
  out.fixed(value);
}

template <class T>
bool take(std::string_view& in, T& value) {
  if (in.size() < sizeof value) return false;
  value = load_le<T>(in.data());
  in.remove_prefix(sizeof value);
  return true;
}

// Whether Uuid::text() gives this UUID's text back. Of its characters, only capitals lack the bit 0x20.
bool is_lower_case(std::string_view id) {
  constexpr uint32_t kBits = 0x20202020;
  uint32_t all = kBits;
  for (size_t at = 0; at + sizeof all <= id.size(); at += sizeof all) all &= load_le<uint32_t>(id.data() + at);
  return all == kBits;
}

bool can_pack(const schema::AllocMetric& metric) {
  if (metric.score_meta_data().empty() || metric.score_meta_data_size() > 255) return false;
  for (const schema::NodeScoreMeta& meta : metric.score_meta_data()) {
    Result<Uuid> id = Uuid::parse(meta.node_id());
    if (!id.ok() || !is_lower_case(meta.node_id()) || meta.scores_size() > 255) return false;
    for (const auto& [name, score] : meta.scores()) {
      if (name.size() > 255) return false;
    }
  }
  return true;
}

void put_score(WireOut& out, std::string_view name, double score) {
  size_t code = 0;
  while (code < kNames.size() && kNames[code] != name) ++code;
  if (code < kNames.size()) {
    put(out, static_cast<uint8_t>(code + 1));
  } else {
    put(out, uint8_t{0});
    put(out, static_cast<uint8_t>(name.size()));
    out.raw(name);
  }
  put(out, score);
}

bool take_name(std::string_view& in, std::string_view& name) {
  uint8_t code = 0;
  if (!take(in, code) || code > kNames.size()) return false;
  if (code > 0) {
    name = kNames[code - 1];
    return true;
  }

  uint8_t size = 0;
  if (!take(in, size) || in.size() < size) return false;
  name = in.substr(0, size);
  in.remove_prefix(size);
  return true;
}

bool take_score(std::string_view& in, schema::NodeScoreMeta& meta) {
  std::string_view name;
  double score = 0;
  if (!take_name(in, name) || !take(in, score)) return false;
  (*meta.mutable_scores())[std::string(name)] = score;
  return true;
}

}  // namespace

std::string pack_scores(schema::AllocMetric& metric) {
  if (!can_pack(metric)) return {};
  WireOut out;
  put(out, static_cast<uint8_t>(metric.score_meta_data_size()));
  std::vector<std::pair<std::string_view, double>> sorted;
  for (const schema::NodeScoreMeta& meta : metric.score_meta_data()) {
    out.raw(as_text(Uuid::parse(meta.node_id())->bytes));
    put(out, meta.norm_score());
    put(out, static_cast<uint8_t>(meta.scores_size()));
    sorted.clear();
    for (const auto& [name, score] : meta.scores()) sorted.emplace_back(name, score);
    std::ranges::sort(sorted, {}, [](const auto& entry) { return entry.first; });
    for (const auto& [name, score] : sorted) put_score(out, name, score);
  }
  metric.clear_score_meta_data();
  return std::string(out.bytes());
}

bool pack_encoded_scores(std::string_view encoded, WireOut& out) {
  using Meta = schema::NodeScoreMeta;
  constexpr size_t kNorm = sizeof(Uuid), kCount = kNorm + sizeof(double);
  constexpr int kKey = 1;  // of a map's entry
  const size_t head = out.size();
  out.fixed(std::array<char, kCount + 1>{});
  size_t count = 0;
  bool named = false;
  WireFields fields(encoded);
  for (WireField field; fields.next(field);) {
    if (field.number == Meta::kNodeIdFieldNumber) {
      const Result<Uuid> id = Uuid::parse(field.content);
      if (!id.ok() || !is_lower_case(field.content)) return false;
      store_le(out.at(head), *id);
      named = true;
    } else if (field.number == Meta::kNormScoreFieldNumber) {
      store_le(out.at(head + kNorm), field.value);
    } else if (field.number == Meta::kScoresFieldNumber) {
      WireField key, value;
      WireFields entry(field.content);
      if (!entry.next(key) || key.number != kKey || !entry.next(value) || key.content.size() > 255) return false;
      put_score(out, key.content, std::bit_cast<double>(value.value));
      ++count;
    }
  }
  *out.at(head + kCount) = static_cast<char>(count);
  return fields.done() && named && count <= 255;
}

bool encode_packed_scores(std::string_view packed, WireOut& out) {
  using Meta = schema::NodeScoreMeta;
  constexpr int kKey = 1, kValue = 2;  // of a map's entry
  uint8_t nodes = 0;
  if (!take(packed, nodes)) return false;

  for (; nodes > 0; --nodes) {
    Uuid id;
    uint64_t norm = 0;
    uint8_t scores = 0;
    if (!take(packed, id) || !take(packed, norm) || !take(packed, scores)) return false;

    const size_t meta = out.begin(schema::AllocMetric::kScoreMetaDataFieldNumber);
    out.id(Meta::kNodeIdFieldNumber, id);
    for (; scores > 0; --scores) {
      std::string_view name;
      uint64_t score = 0;
      if (!take_name(packed, name) || !take(packed, score)) return false;
      const size_t entry = out.begin(Meta::kScoresFieldNumber);
      out.text(kKey, name);
      out.fixed64(kValue, score);
      out.end(entry);
    }
    if (norm != 0) out.fixed64(Meta::kNormScoreFieldNumber, norm);
    out.end(meta);
  }
  return packed.empty();
}

bool unpack_scores(std::string_view packed, schema::AllocMetric& metric) {
  uint8_t nodes = 0;
  if (!take(packed, nodes)) return false;
  for (; nodes > 0; --nodes) {
    schema::NodeScoreMeta& meta = *metric.add_score_meta_data();
    Uuid id;
    double norm = 0;
    uint8_t scores = 0;
    if (!take(packed, id) || !take(packed, norm) || !take(packed, scores)) return false;
    meta.set_node_id(id.text());
    meta.set_norm_score(norm);
    for (; scores > 0; --scores) {
      if (!take_score(packed, meta)) return false;
    }
  }
  return packed.empty();
}

}  // namespace steppe::state
