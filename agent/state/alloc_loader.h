#pragma once

#include <cstdint>
#include <optional>
#include <unordered_map>
#include <vector>

#include "agent/state/writer.h"

namespace steppe::state {

// Writer::put_alloc() for the allocs of a snapshot, which come in the order of their ids. Their secondary indexes are
// gathered by owner and then written in order, where each single insert would miss the cache on every level. It makes no
// change records or watch keys.
class AllocLoader {
 public:
  // Requires a writer without allocs, which gets them from here alone.
  explicit AllocLoader(Writer& writer) : writer_(writer) {}

  // An alloc out of order is taken too, but slowly.
  void add(AllocRow* row);
  // Completes the indexes. Required before the writer is used for anything else.
  void flush();
  // count_rows() for every job, without another look at the allocs. Requires that the specifications of all that were
  // added still exist, and that no job's row is shared.
  void count_for_jobs();

 private:
  using Gathered = std::unordered_map<uint64_t, std::vector<uint32_t>>;  // ordinals by owner

  struct Tally {
    int64_t all = 0, live = 0;
  };

  // What the indexes need of an alloc.
  struct Noted {
    const JobSpec* spec;
    uint64_t node, eval, deployment;
    uint32_t ordinal;
    bool deployed, live;
  };

  void tally(const AllocRow& row, int sign);
  void gather();
  void write_index(Gathered& gathered, Postings& index);

  Writer& writer_;
  std::optional<AllocId> highest_;
  std::unordered_map<const JobSpec*, Tally> tallies_;
  std::vector<Noted> noted_;  // and not gathered yet
  Gathered by_node_, by_job_, by_eval_, by_deployment_;
};

}  // namespace steppe::state
