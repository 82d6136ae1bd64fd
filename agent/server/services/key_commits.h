#pragma once

#include <functional>

#include "agent/server/core/core.h"
#include "agent/server/core/item_batch.h"
#include "agent/server/services/key_draft.h"

namespace steppe::server {

// Commits changes of keys and sessions as if they ran one after the other.
//
// The leader decides on a snapshot, and the state machine refuses the entry if the decision is outdated:
//   - Each key that is written names the index that it must have. That is enough for plain writes, so those of
//     different keys share a disk sync.
//   - An entry cannot name a row without writing it. So every entry writes one fence row, and one that depends on more
//     than it writes (a session, a checked key, a prefix) names the fence's index.
// A refused change is decided again, and keeps new ones out meanwhile so that it cannot starve. Safety rests on the log
// alone: not on that queue, nor on who leads.
class KeyCommits {
 public:
  explicit KeyCommits(Core& core) : core_(core), turn_(core.loop, 1) {}

  // May be called several times, each with a new draft.
  using Edit = std::function<endpoint::Outcome<>(KeyDraft&)>;
  // Returns the entry's index, or 0 if nothing was to change.
  io::Task<endpoint::Outcome<uint64_t>> commit(Edit edit, io::Deadline deadline);

 private:
  endpoint::Outcome<ItemBatch> decide(const Edit& edit);

  Core& core_;
  io::Permits turn_;
};

}  // namespace steppe::server
