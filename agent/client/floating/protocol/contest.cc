#include "agent/client/floating/protocol/contest.h"

#include <algorithm>
#include <tuple>

namespace steppe::floating {
namespace {

using namespace std::chrono_literals;

constexpr Duration kClaimPeriod = 500ms, kClaimLife = 3s;
constexpr Duration kWaitingProbePeriod = 1s, kHoldingProbePeriod = 5s, kAnswerLife = 12s;
// The period is RFC 5227's DEFEND_INTERVAL, so two devices that insist on the address do not flood the network.
constexpr Duration kAnnouncementPeriod = 10s, kAnnouncementPause = 1s, kMinAnnouncementPause = 100ms;
constexpr int kAnnouncements = 3;
// Without servers, a node leaves a free address for this long to a successor whose tasks are starting.
constexpr Duration kSuccessorPatience = 30s;
constexpr size_t kMaxCards = 64;

bool is_holder(const Claim& claim) { return claim.phase == Phase::kHolding || claim.phase == Phase::kRelaying; }

}  // namespace

void Contest::begin(const Card& own, Phase phase, MonoTime now) {
  card_ = own;
  peers_.clear();
  answers_.clear();
  enter(phase, now);

  // A successor may have taken over while the agent was down.
  announcement_due_ = now + kClaimLife;
}

void Contest::hear(const Heard& heard, MonoTime now) {
  if (heard.kind == Heard::Kind::kClaim) return hear_claim(heard.sender, heard.claim, now);

  // A predecessor's kernel answers the question too, and the asker may believe it.
  if (heard.kind == Heard::Kind::kQuestion) {
    if (std::ranges::any_of(answers_, [this](const auto& answer) { return is_member(answer.first); }))
      announce_soon(now);
    return;
  }

  const Card sender = claiming_card(heard.sender);
  if (answers_.size() < kMaxCards || answers_.contains(sender)) answers_[sender] = now;
  if (is_member(sender)) announce_soon(now);
  if (holds() || std::ranges::contains(own_.former_cards, sender)) return;

  silent_probes_ = 0;
  probe_due_ = now + kWaitingProbePeriod;
}

void Contest::hear_claim(const Card& sender, const Claim& claim, MonoTime now) {
  const auto known = peers_.find(sender);
  if (claim.cluster != own_.cluster || (known == peers_.end() && peers_.size() >= kMaxCards)) return;

  // A node that was not heard for a while may have held the address, or its neighbours may have missed a move.
  const bool was_silent = known == peers_.end() || now - known->second.heard_at >= 2 * kClaimPeriod;
  if (was_silent || known->second.claim.phase != claim.phase) {
    claim_due_ = now;
    announce_soon(now);
  }

  const bool is_successor = claim.rank.index > own_.rank.index && claim.rank.standing != Standing::kCanary;
  if (is_holder(claim) && is_successor && (claim.rank.standing == Standing::kRegular || !superseded_at_))
    superseded_at_ = now;

  for (const Card& other : claim.other_cards) answers_.erase(other);
  const bool has_none = claim.phase == Phase::kGone || claim.phase == Phase::kWaiting;
  if (has_none && answers_.erase(sender) != 0 && silent_probes_ == 0) probe_due_ = now;
  if (claim.phase == Phase::kGone) peers_.erase(sender);
  else peers_[sender] = {sender, claim, now};
}

// Returns the card from which the owner of `card` sends its claims.
Card Contest::claiming_card(const Card& card) const {
  for (const auto& [claiming, peer] : peers_) {
    if (std::ranges::contains(peer.claim.other_cards, card)) return claiming;
  }
  return card;
}

bool Contest::is_member(const Card& card) const {
  return peers_.contains(card) || std::ranges::contains(own_.former_cards, card);
}

bool Contest::outranks_us(const Peer& peer) const {
  return std::tie(peer.claim.rank, peer.card) > std::tie(own_.rank, card_);
}

const Contest::Peer* Contest::highest_holder() const {
  const Peer* highest = nullptr;
  for (const auto& [card, peer] : peers_) {
    if (is_holder(peer.claim) && (highest == nullptr || peer.claim.rank >= highest->claim.rank)) highest = &peer;
  }
  return highest;
}

bool Contest::has_successor() const {
  return std::ranges::any_of(peers_, [this](const auto& entry) {
    return entry.second.claim.rank.standing != Standing::kStopping && outranks_us(entry.second);
  });
}

std::optional<Card> Contest::stranger() const {
  for (const auto& [card, at] : answers_) {
    if (!peers_.contains(card)) return card;
  }
  return std::nullopt;
}

bool Contest::may_take(MonoTime now) const {
  if (own_.progress == Progress::kStarting || own_.rank.standing == Standing::kStopping) return false;
  if (now - entered_at_ < kProbes * kProbePause) return false;
  if (superseded_at_ && own_.confirmed_at <= superseded_at_) return false;

  return own_.confirmed_at || !has_successor() || now - entered_at_ >= kSuccessorPatience;
}

Phase Contest::next_phase(MonoTime now) const {
  const Peer* holder = highest_holder();
  if (phase_ == Phase::kWaiting) {
    if (!may_take(now)) return phase_;
    if (holder != nullptr)
      return !outranks_us(*holder) && own_.progress == Progress::kServing ? Phase::kRelaying : phase_;

    const bool is_free = silent_probes_ > kProbes || (silent_probes_ == kProbes && now >= probe_due_);
    return is_free ? Phase::kHolding : phase_;
  }

  if (holder != nullptr && outranks_us(*holder))
    return holder->claim.phase == Phase::kRelaying ? Phase::kLeaving : Phase::kWaiting;
  if (phase_ == Phase::kLeaving) return Phase::kWaiting;

  const auto predecessor = peers_.find(predecessor_);
  const bool has_left = predecessor == peers_.end() || predecessor->second.claim.phase == Phase::kWaiting;
  return has_left || now - entered_at_ >= kRelayTime ? Phase::kHolding : phase_;
}

void Contest::enter(Phase phase, MonoTime now) {
  if (phase == Phase::kRelaying) predecessor_ = highest_holder()->card;
  phase_ = phase;
  if (holds()) superseded_at_.reset();
  entered_at_ = claim_due_ = probe_due_ = announcement_due_ = now;
  silent_probes_ = 0;
  announcements_left_ = kAnnouncements;
}

void Contest::announce_soon(MonoTime now) {
  announcement_due_ = std::min(announcement_due_, std::max(now, announced_at_ + kMinAnnouncementPause));
  announcements_left_ = kAnnouncements;
}

Contest::Frames Contest::step(MonoTime now) {
  // The answers of a node that has died do not make it a stranger.
  for (const auto& [card, peer] : peers_) {
    if (now - peer.heard_at > kClaimLife) answers_.erase(card);
  }
  std::erase_if(peers_, [now](const auto& entry) { return now - entry.second.heard_at > kClaimLife; });
  std::erase_if(answers_, [now](const auto& entry) { return now - entry.second > kAnswerLife; });
  if (const Phase next = next_phase(now); next != phase_) enter(next, now);

  Frames frames;
  if (now >= claim_due_) {
    frames.claim = Claim{own_.cluster, own_.rank, phase_};
    claim_due_ = now + kClaimPeriod;
  }

  if (now >= probe_due_) {
    frames.probe = true;
    silent_probes_ = std::min(silent_probes_, kProbes) + 1;
    probe_due_ = now + (has_address()              ? kHoldingProbePeriod
                        : silent_probes_ > kProbes ? kWaitingProbePeriod
                                                   : kProbePause);
  }

  if (holds() && now >= announcement_due_) {
    frames.announcement = true;
    announced_at_ = now;
    announcements_left_ = std::max(announcements_left_ - 1, 0);
    announcement_due_ = now + (announcements_left_ > 0 ? kAnnouncementPause : kAnnouncementPeriod);
  }
  return frames;
}

MonoTime Contest::next_step() const {
  return std::min({claim_due_, probe_due_, holds() ? announcement_due_ : claim_due_});
}

}  // namespace steppe::floating
