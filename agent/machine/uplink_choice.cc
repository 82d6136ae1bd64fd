#include "agent/machine/uplink_choice.h"

#include <algorithm>

namespace steppe::machine_api {
namespace {

using namespace std::chrono_literals;

constexpr Duration kSilenceBeforeSearch = 10s;
constexpr Duration kQuickProbe = 10s, kPatientProbe = 45s;  // A slow link gets its time from the second search on.
constexpr Duration kFirstSearchPause = 15s, kMaxSearchPause = 5min;
constexpr Duration kFirstGuessPause = 5min, kMaxGuessPause = 6h;
constexpr Duration kFirstHold = 1min, kMaxHold = 1h;
constexpr Duration kReturnProbePause = 20s, kMeteredProbePause = 10min;

Duration doubled(Duration first, int times, Duration limit) {
  return std::min(first * (1 << std::min(times, 10)), limit);
}

// Returns the first usable uplink after the one called `after`, or from the beginning for "". Returns "" for none.
std::string next_usable(const std::vector<network::UplinkState>& uplinks, const std::string& after) {
  const auto last = std::ranges::find(uplinks, after, &network::UplinkState::name);
  const auto next = std::ranges::find_if(last == uplinks.end() ? uplinks.begin() : last + 1, uplinks.end(),
                                         &network::UplinkState::usable);
  return next == uplinks.end() ? "" : next->name;
}

}  // namespace

void UplinkChoice::move_to(const std::string& name, MonoTime now) {
  chosen_ = name;
  state_ = State::kIdle;
  search_at_ = now + kSilenceBeforeSearch;
  history_[name].is_dead = false;
  for (auto& [other, history] : history_) history.passes_since.reset();
}

// The chosen uplink has failed.
void UplinkChoice::leave_for(const std::string& name, MonoTime now) {
  History& left = history_[chosen_];
  const bool flaps = left.chosen_at && now - *left.chosen_at < kMaxHold;
  left.hold = flaps ? std::min(4 * left.hold, kMaxHold) : kFirstHold;
  left.is_dead = left.usable_since.has_value();
  left.chosen_at.reset();
  move_to(name, now);
}

// The network service leaves an uplink by itself when that loses its carrier or its route.
void UplinkChoice::follow(const Sight& sight) {
  bool can_stay = false;
  for (const network::UplinkState& uplink : sight.uplinks) {
    History& history = history_.try_emplace(uplink.name, History{.hold = kFirstHold}).first->second;
    if (!uplink.usable) history = {.hold = history.hold, .chosen_at = history.chosen_at};
    else if (!history.usable_since) history.usable_since = sight.now;
    can_stay = can_stay || (uplink.usable && uplink.name == chosen_);
  }

  const std::string used = network::uplink_in_use(sight.uplinks).name;
  if (can_stay || used.empty()) return;
  if (chosen_.empty()) move_to(used, sight.now);
  else leave_for(used, sight.now);
}

std::optional<UplinkChoice::Probe> UplinkChoice::probe(State state, const std::string& name) {
  state_ = state;
  return Probe{name, searches_ == 0 ? kQuickProbe : kPatientProbe};
}

std::optional<UplinkChoice::Probe> UplinkChoice::begin(const Sight& sight) {
  if (std::ranges::count_if(sight.uplinks, &network::UplinkState::usable) < 2) return std::nullopt;
  if (!sight.hears_servers) return sight.now < search_at_ ? std::nullopt : probe(State::kChecking, chosen_);

  for (const network::UplinkState& uplink : sight.uplinks) {
    if (uplink.name == chosen_) break;
    History& history = history_[uplink.name];
    if (!uplink.usable || sight.now < history.probe_at) continue;

    history.probe_at = sight.now + (uplink.metered ? kMeteredProbePause : kReturnProbePause);
    candidate_ = uplink.name;
    return probe(State::kReturning, candidate_);
  }
  return std::nullopt;
}

void UplinkChoice::note_return_probe(const Sight& sight) {
  History& history = history_[candidate_];
  if (sight.result != ProbeResult::kPassed || !history.usable_since) {
    history.passes_since.reset();
    history.is_dead = history.usable_since && (history.is_dead || sight.hears_servers);
    return;
  }

  history.is_dead = false;
  if (!history.passes_since) history.passes_since = sight.now;
  if (sight.now - *history.passes_since < history.hold) return;
  history.chosen_at = sight.now;
  move_to(candidate_, sight.now);
}

// No uplink reaches a server.
void UplinkChoice::fall_back(const Sight& sight) {
  // Only the uplink in use can ask DNS, so each other one is used for one search. The first one comes last, and stays.
  if (lacks_address_) {
    const std::string first = next_usable(sight.uplinks, ""), next = next_usable(sight.uplinks, chosen_);
    if (first.empty() || (chosen_ == first && sight.now < guess_at_)) return;
    if (chosen_ == first) guess_at_ = sight.now + doubled(kFirstGuessPause, guesses_++, kMaxGuessPause);
    leave_for(next.empty() ? first : next, sight.now);
    return;
  }

  // Nothing speaks against an earlier uplink whose cable is back.
  for (const network::UplinkState& uplink : sight.uplinks) {
    if (uplink.name == chosen_) return;
    History& history = history_[uplink.name];
    if (history.is_dead || !history.usable_since || sight.now - *history.usable_since < history.hold) continue;
    history.chosen_at = sight.now;
    move_to(uplink.name, sight.now);
    return;
  }
}

std::optional<UplinkChoice::Probe> UplinkChoice::search(const Sight& sight) {
  const bool passed = sight.result == ProbeResult::kPassed;
  if (state_ == State::kSearching && passed) return probe(State::kConfirming, chosen_);
  if (state_ == State::kConfirming && !passed) {
    leave_for(candidate_, sight.now);
    return std::nullopt;
  }

  if (!passed) {
    if (state_ == State::kChecking) {
      candidate_.clear();
      lacks_address_ = sight.result == ProbeResult::kNoAddress;
    }
    candidate_ = next_usable(sight.uplinks, candidate_);
    if (candidate_ == chosen_) candidate_ = next_usable(sight.uplinks, candidate_);
    if (!candidate_.empty()) return probe(State::kSearching, candidate_);
  }

  state_ = State::kIdle;
  search_at_ = sight.now + doubled(kFirstSearchPause, searches_++, kMaxSearchPause);
  if (!passed) fall_back(sight);
  return std::nullopt;
}

std::optional<UplinkChoice::Probe> UplinkChoice::step(const Sight& sight) {
  follow(sight);
  if (sight.hears_servers) {
    search_at_ = sight.now + kSilenceBeforeSearch;
    searches_ = guesses_ = 0;
  }

  if (state_ == State::kIdle) return begin(sight);
  if (state_ == State::kReturning) note_return_probe(sight);
  else if (!sight.hears_servers) return search(sight);
  state_ = State::kIdle;
  return std::nullopt;
}

}  // namespace steppe::machine_api
