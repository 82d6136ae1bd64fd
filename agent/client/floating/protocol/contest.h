#pragma once

#include <map>
#include <optional>
#include <vector>

#include "agent/client/floating/protocol/frames.h"
#include "init/base/clock.h"

// Decides whether this node has a floating address. It needs no server (decision 0470).
//
// Each node with an allocation that asks for the address broadcasts a claim twice a second. Claims are ordered by Rank.
//
//   from               to        when
//   waiting            holding   its tasks run, and three probes have had no answer
//   waiting            relaying  it serves, and the holder ranks lower. It relays that node's open connections
//   relaying           holding   kRelayTime is over, or the predecessor has left
//   holding, relaying  leaving   a higher node relays. The address stays, for the open connections
//   holding, relaying  waiting   a higher node holds, as after a partition
//   leaving            waiting   the relay has ended
//
// A kernel answers probes while its agent is down, so a restart loses nothing. Such an answer is overruled only if the
// servers have given that node up. It answers on each of its cards, which claims and reports therefore list. A node that
// has seen a successor may have old data, so it takes the address again only if the servers have since confirmed its
// allocation.
namespace steppe::floating {

inline constexpr Duration kProbePause = std::chrono::milliseconds(200), kRelayTime = std::chrono::seconds(5);
inline constexpr int kProbes = 3;

enum class Progress : uint8_t { kStarting, kRunning, kServing };

// The node's highest allocation, as it is now.
struct Candidacy {
  uint32_t cluster = 0;
  Rank rank = {};
  Progress progress = Progress::kStarting;
  // Both are from the last call to the servers, and empty if that has failed.
  std::optional<MonoTime> confirmed_at = {};
  std::vector<Card> former_cards = {};
};

class Contest {
 public:
  // They are sent after the kernel has been brought in line with has_address().
  struct Frames {
    bool probe = false, announcement = false;
    std::optional<Claim> claim = {};
  };

  // Starts anew on a link that has come up. `phase` is kHolding if an earlier agent has left the address there.
  void begin(const Card& own, Phase phase, MonoTime now);
  void update(Candidacy candidacy) { own_ = std::move(candidacy); }
  void hear(const Heard& heard, MonoTime now);
  // Requires that all frames that have arrived were heard.
  Frames step(MonoTime now);
  MonoTime next_step() const;

  Phase phase() const { return phase_; }
  bool holds() const { return phase_ == Phase::kHolding || phase_ == Phase::kRelaying; }
  bool has_address() const { return holds() || phase_ == Phase::kLeaving; }
  const Card& predecessor() const { return predecessor_; }  // while it relays
  Claim farewell() const { return {own_.cluster, own_.rank, Phase::kGone}; }
  // Whether a higher node waits for the address.
  bool has_successor() const;
  // A device that answers for the address without a claim.
  std::optional<Card> stranger() const;

 private:
  struct Peer {
    Card card;
    Claim claim;
    MonoTime heard_at;
  };

  void hear_claim(const Card& sender, const Claim& claim, MonoTime now);
  Card claiming_card(const Card& card) const;
  bool is_member(const Card& card) const;
  bool outranks_us(const Peer& peer) const;
  const Peer* highest_holder() const;
  bool may_take(MonoTime now) const;
  Phase next_phase(MonoTime now) const;
  void enter(Phase phase, MonoTime now);
  void announce_soon(MonoTime now);

  Card card_ = {}, predecessor_ = {};
  Candidacy own_;
  Phase phase_ = Phase::kWaiting;
  std::map<Card, Peer> peers_;
  std::map<Card, MonoTime> answers_;
  std::optional<MonoTime> superseded_at_;
  int silent_probes_ = 0;  // sent since the last answer
  int announcements_left_ = 0;
  MonoTime entered_at_, announced_at_, claim_due_, probe_due_, announcement_due_;
};

}  // namespace steppe::floating
