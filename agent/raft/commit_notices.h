#pragma once

#include <map>
#include <optional>
#include <vector>

#include "agent/raft/engine.h"
#include "init/base/clock.h"

namespace steppe::raft {

// After each commit the engine sends every follower an append without entries, which the follower answers: half of all
// messages. While writes follow each other closely, the next append says the same a moment later. This holds such a notice
// back for that moment and drops it when an append comes, which to Raft is a late or lost message. Notices of occasional
// writes go at once. Pure.
class CommitNotices {
 public:
  static constexpr Duration kHold = std::chrono::milliseconds(1);
  static constexpr int kSteady = 8;  // notices in a row that entries followed within kHold

  // Takes what is held back out of `messages`. A held notice goes before any other message to its peer, and so a
  // heartbeat that confirms a read finds the follower up to date.
  void filter(std::vector<OutgoingMessage>& messages, MonoTime now);

  std::optional<MonoTime> next_due() const;
  std::vector<OutgoingMessage> take_due(MonoTime now);

 private:
  struct Follower {
    std::optional<MonoTime> noticed;  // first, since the last entries
    std::optional<OutgoingMessage> held;
    int followed = 0;
  };

  std::map<PeerId, Follower> followers_;
};

}  // namespace steppe::raft
