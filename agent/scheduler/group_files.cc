// GroupTable's preference for a node that has the group's large files.
#include <algorithm>

#include "agent/scheduler/file_holders.h"
#include "agent/scheduler/group_table.h"

namespace steppe::scheduler {

void GroupTable::find_file_holders() {
  if (rules_.file_holders == nullptr) return;
  for (const auto& [node, bytes] : rules_.file_holders->bytes_held(*ask_.job, *ask_.group)) {
    const auto ordinal = proposed_.cluster().columns().ordinal(node);
    if (ordinal && knows(*ordinal)) file_holders_.emplace_back(positions_[*ordinal], bytes);
  }
  std::ranges::sort(file_holders_);
}

// The files count only against bin packing. A holder that spreads, affinities or a failure speak against is passed over.
uint32_t GroupTable::best_with_files() const {
  const uint32_t best = table_.best();
  if (best == CandidateTable::kNone || file_holders_.empty()) return best;

  const CandidateTable::Parts least = table_.explain(best);
  const auto is_as_good = [&](uint32_t position) {
    const CandidateTable::Parts parts = table_.explain(position);
    return parts.boost >= least.boost && parts.fixed >= least.fixed && parts.penalty >= least.penalty &&
           (rules_.algorithm == Algorithm::kBinpack || parts.fit >= least.fit);
  };

  uint32_t chosen = best;
  const auto own = std::ranges::lower_bound(file_holders_, std::pair(best, uint64_t{0}));
  uint64_t most = own != file_holders_.end() && own->first == best ? own->second : 0;
  for (const auto& [position, bytes] : file_holders_) {
    if (table_.score(position) == CandidateTable::kNoFit || table_.collisions(position) > table_.collisions(best))
      continue;
    if (std::pair(bytes, table_.score(position)) <= std::pair(most, table_.score(chosen))) continue;
    if (!is_as_good(position)) continue;
    chosen = position;
    most = bytes;
  }
  return chosen;
}

}  // namespace steppe::scheduler
