#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "agent/model/constraint.h"
#include "agent/schema/node.pb.h"
#include "agent/state/snapshot.h"

namespace steppe::scheduler {

inline constexpr uint32_t kBlockRows = state::UniqueValues::kRows;

// Ordinals, a bit each.
struct NodeSet {
  std::vector<uint64_t> blocks;
  bool contains(uint32_t ordinal) const { return (blocks[ordinal / kBlockRows] >> ordinal % kBlockRows & 1) != 0; }
};

// Which nodes met constraints on unique attributes. It outlives evaluations: a regular expression runs again only over
// the blocks of nodes whose values changed. A memo of pure answers; one thread.
class NodeMemo {
 public:
  static constexpr size_t kMostConstraints = 128;  // one more, and all are forgotten

  struct Verdicts {
    std::weak_ptr<const state::UniqueValues> values;  // that were judged
    uint64_t met = 0;
  };
  // By block. Valid until the next call.
  std::vector<Verdicts>& of(const schema::Constraint& constraint);

  static constexpr uint32_t kMostSamples = 1024;  // traits with higher numbers are decoded in each evaluation
  // One node of a trait. The number may be another trait's by now: `trait` says.
  struct Sample {
    std::string trait;
    std::shared_ptr<const schema::Node> node;
  };
  std::vector<Sample> samples;  // by the trait's number

 private:
  using Key = std::array<std::string, 3>;
  std::map<Key, std::vector<Verdicts>> constraints_;
};

// The nodes of one snapshot during one evaluation: columns by ordinal, and decoded nodes where columns do not suffice.
class Cluster {
 public:
  Cluster(const state::Snapshot& snapshot, NodeMemo& memo);

  const state::Snapshot& snapshot() const { return snapshot_; }
  const state::NodeColumns& columns() const { return columns_; }
  uint32_t limit() const { return static_cast<uint32_t>(facts_.size()) * state::kChunkRows; }
  // state::trait_of() as a number below columns().trait_limit(). One evaluation judges one node per trait.
  uint32_t trait(uint32_t ordinal) const {
    return facts_[ordinal / state::kChunkRows]->trait[ordinal % state::kChunkRows];
  }

  std::vector<uint32_t> silent;  // ordinals of Options::silent, sorted

  // Capacity net of the reserved part, and use by allocs that are not client-terminal, as of the snapshot.
  struct Room {
    int64_t cpu = 0, memory = 0, disk = 0;
  };
  Room capacity(uint32_t ordinal) const {
    const state::NodeFacts& facts = *facts_[ordinal / state::kChunkRows];
    const uint32_t i = ordinal % state::kChunkRows;
    return {int64_t{facts.cpu_total[i]} - facts.cpu_reserved[i],
            int64_t{facts.memory_total[i]} - facts.memory_reserved[i],
            int64_t{facts.disk_total[i]} - facts.disk_reserved[i]};
  }
  Room used(uint32_t ordinal) const {
    const state::NodeUsage& usage = *usage_[ordinal / state::kChunkRows];
    const uint32_t i = ordinal % state::kChunkRows;
    return {usage.cpu[i], usage.memory[i], usage.disk[i]};
  }

  // The whole node; kept until the evaluation ends. Requires that the ordinal exists.
  const schema::Node& node(uint32_t ordinal);
  // Some node of the same trait.
  const schema::Node& alike(uint32_t ordinal);
  // state::is_below_floor(), asked once for each trait.
  bool is_below_floor(uint32_t ordinal);
  size_t decoded() const { return decoded_.size() + samples_decoded_; }  // nodes so far: for tests

  // model::resolve_target() for that node, without decoding more than one node of its trait.
  std::optional<std::string_view> resolve(uint32_t ordinal, std::string_view target);
  // The nodes that meet a constraint, in the same way. Says anything of an ordinal that has no node.
  NodeSet meeting(model::ConstraintChecker& checker, const schema::Constraint& constraint);

 private:
  const std::shared_ptr<const state::UniqueValues>& unique_values(uint32_t ordinal) const;

  const state::Snapshot& snapshot_;
  state::NodeColumns columns_;
  NodeMemo& memo_;
  std::vector<const state::NodeFacts*> facts_;  // by chunk
  std::vector<const state::NodeUsage*> usage_;
  std::vector<std::shared_ptr<const schema::Node>> samples_;  // by trait
  size_t samples_decoded_ = 0;
  std::vector<std::optional<bool>> below_floor_;  // by trait
  std::unordered_map<uint32_t, schema::Node> decoded_;
};

}  // namespace steppe::scheduler
