#include "agent/server/membership/election_history.h"

#include <utility>

namespace steppe::server {

void ElectionHistory::note_leader(uint64_t term, MonoTime now) {
  // The first leader that a server meets may have been elected long ago.
  const uint64_t before = std::exchange(term_, term);
  if (before == 0 || before == term) return;

  elections_.push_back(now);
  if (elections_.size() > kTooMany) elections_.pop_front();
}

bool ElectionHistory::is_unstable(MonoTime now) const {
  return elections_.size() == kTooMany && now - elections_.front() <= kWindow;
}

}  // namespace steppe::server
