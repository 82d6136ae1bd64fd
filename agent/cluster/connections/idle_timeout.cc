#include "agent/cluster/connections/idle_timeout.h"

#include <algorithm>
#include <utility>

namespace steppe::connections {
namespace {

constexpr Duration kShortestIdleTimeout = std::chrono::seconds(4), kShortestIdlePing = std::chrono::seconds(3);
constexpr Duration kPromptReconnection = std::chrono::seconds(30), kIdleTimeoutKept = std::chrono::hours(24);

// Proxies look at their timers every few seconds, and heartbeats have jitter.
bool are_similar(Duration a, Duration b) { return std::min(a, b) >= std::max(a, b) * 3 / 4; }

}  // namespace

void Pauses::note_sent(MonoTime now) {
  if (ended_) return;

  // Later pauses are waits for an answer, not idle time.
  if (unanswered_ < kShortestIdleTimeout) unanswered_ = now - last_traffic_;
  last_traffic_ = now;
}

void Pauses::note_received(MonoTime now) {
  if (ended_) return;

  survived_ = std::max({survived_, unanswered_, now - last_traffic_});
  unanswered_ = {};
  last_traffic_ = now;
}

void Pauses::note_end(MonoTime now) {
  if (std::exchange(ended_, true)) return;

  ended_in_it_ = now - last_traffic_ > unanswered_;
  unanswered_ = std::max(unanswered_, now - last_traffic_);
}

void IdleTimeout::note_ended(const Pauses& pauses, MonoTime now) {
  if (now - connected_at_ >= kIdleTimeoutKept) ping_interval_ = {};

  // A pause that is only a little longer than a survived one is the same interval, with its jitter.
  const bool suspect = pauses.unanswered() >= kShortestIdleTimeout && pauses.survived() < pauses.unanswered() * 9 / 10;
  ended_at_ = now;
  if (suspect) last_ = pauses;
  else suspected_ = {};
}

void IdleTimeout::note_connected(MonoTime now) {
  connected_at_ = now;
  const std::optional<Pauses> last = std::exchange(last_, std::nullopt);
  if (!last || now - ended_at_ > kPromptReconnection) {
    suspected_ = {};
    return;
  }

  const Duration before = std::exchange(suspected_, last->unanswered());
  if (!are_similar(before, suspected_)) return;

  const Duration pause = std::min(before, std::exchange(suspected_, {}));
  const Duration interval =
      std::chrono::floor<std::chrono::seconds>(last->ended_in_it() ? pause * 85 / 100 : pause / 2);
  ping_interval_ = std::max(interval, kShortestIdlePing);
}

}  // namespace steppe::connections
