#include "agent/scheduler/node_traits.h"

#include "agent/model/interpolate.h"
#include "agent/schema/job.pb.h"
#include "agent/state/floor/node_floor.h"
#include "agent/state/node_meta.h"
#include "init/base/assert.h"

namespace steppe::scheduler {

std::vector<NodeMemo::Verdicts>& NodeMemo::of(const schema::Constraint& constraint) {
  Key key{constraint.l_target(), constraint.operand(), constraint.r_target()};
  if (constraints_.size() >= kMostConstraints && !constraints_.contains(key)) constraints_.clear();
  return constraints_[std::move(key)];
}

Cluster::Cluster(const state::Snapshot& snapshot, NodeMemo& memo)
    : snapshot_(snapshot),
      columns_(snapshot.node_columns()),
      memo_(memo),
      samples_(columns_.trait_limit(), nullptr),
      below_floor_(columns_.trait_limit()) {
  for (uint32_t chunk = 0; chunk < columns_.chunks(); ++chunk) {
    facts_.push_back(&columns_.facts(chunk));
    usage_.push_back(&columns_.usage(chunk));
  }
}

const schema::Node& Cluster::alike(uint32_t ordinal) {
  const uint32_t number = trait(ordinal);
  std::shared_ptr<const schema::Node>& sample = samples_[number];
  if (sample != nullptr) return *sample;
  if (number >= memo_.samples.size() && number < NodeMemo::kMostSamples) memo_.samples.resize(number + 1);
  NodeMemo::Sample unkept;
  NodeMemo::Sample& kept = number < memo_.samples.size() ? memo_.samples[number] : unkept;
  const std::string_view text = state::trait_text(snapshot_, number);
  if (kept.node == nullptr || kept.trait != text) {
    kept = {std::string(text), std::make_shared<const schema::Node>(snapshot_.node(ordinal)->decode())};
    ++samples_decoded_;
  }
  sample = kept.node;
  return *sample;
}

bool Cluster::is_below_floor(uint32_t ordinal) {
  std::optional<bool>& known = below_floor_[trait(ordinal)];
  if (!known) known = state::is_below_floor(*snapshot_.node(ordinal));
  return *known;
}

std::optional<std::string_view> Cluster::resolve(uint32_t ordinal, std::string_view target) {
  if (!target.starts_with("${")) return target;
  if (!model::is_unique_target(target)) return model::resolve_target(alike(ordinal), target);
  return unique_values(ordinal)->column(target).at(ordinal % kBlockRows);
}

const std::shared_ptr<const state::UniqueValues>& Cluster::unique_values(uint32_t ordinal) const {
  return facts_[ordinal / state::kChunkRows]->unique[ordinal % state::kChunkRows / kBlockRows];
}

NodeSet Cluster::meeting(model::ConstraintChecker& checker, const schema::Constraint& constraint) {
  const std::string_view left = constraint.l_target(), operand = constraint.operand(), right = constraint.r_target();
  NodeSet nodes{std::vector<uint64_t>(limit() / kBlockRows)};
  if (!model::is_unique_target(left) || right.starts_with("${")) {
    for (uint32_t ordinal = 0; ordinal < limit(); ++ordinal) {
      if ((facts_[ordinal / state::kChunkRows]->flags[ordinal % state::kChunkRows] & state::kNodeExists) == 0) continue;
      const bool met = checker.check(operand, resolve(ordinal, left), resolve(ordinal, right));
      nodes.blocks[ordinal / kBlockRows] |= uint64_t{met} << ordinal % kBlockRows;
    }
    return nodes;
  }
  std::vector<NodeMemo::Verdicts>& known = memo_.of(constraint);
  known.resize(nodes.blocks.size());
  for (uint32_t block = 0; block < known.size(); ++block) {
    const auto& values = unique_values(block * kBlockRows);
    if (!values) continue;
    if (known[block].values.lock() != values) {
      known[block] = {values, 0};
      const state::UniqueValues::Column& column = values->column(left);
      for (uint32_t row = 0; row < kBlockRows; ++row)
        known[block].met |= uint64_t{checker.check(operand, column.at(row), right)} << row;
    }
    nodes.blocks[block] = known[block].met;
  }
  return nodes;
}

const schema::Node& Cluster::node(uint32_t ordinal) {
  const auto it = decoded_.find(ordinal);
  if (it != decoded_.end()) return it->second;
  const auto view = snapshot_.node(ordinal);
  STEPPE_ASSERT(view.has_value());
  return decoded_.emplace(ordinal, view->decode()).first->second;
}

}  // namespace steppe::scheduler
