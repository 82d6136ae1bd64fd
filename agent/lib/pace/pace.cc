#include "agent/lib/pace/pace.h"

#include <algorithm>
#include <utility>

namespace steppe::pace {
namespace {

constexpr Duration kMaxFirstDelay = std::chrono::milliseconds(500), kMinReading = std::chrono::seconds(1);
constexpr int64_t kMaxGrowth = 4, kDelaysPerElection = 4;

}  // namespace

void Peak::note(Duration value, MonoTime now) {
  if (value <= at(now)) return;

  value_ = value;
  raised_at_ = now;
}

// Linear within each half-life, in integers: a simulation gives the same result on any processor.
Duration Peak::at(MonoTime now) const {
  constexpr int64_t kForgottenAfter = 16, kSteps = 1000;
  const Duration age = std::max(now - raised_at_, Duration::zero());
  if (age >= kForgottenAfter * kHalfLife) return {};

  const Duration halved = value_ / (int64_t{1} << (age / kHalfLife));
  const int64_t steps = (age % kHalfLife) * kSteps / kHalfLife;
  return halved - halved / 2 * steps / kSteps;
}

void Pace::note(Delay kind, Duration took, MonoTime now) {
  if (took <= kQuick) return;
  if (took >= kMinReading) readings_[std::to_underlying(kind)] = {took, now};

  // One pause delays many timers and answers.
  const bool is_counted = measured(now) > kQuick && now - own_.raised_at() < took;
  if (is_counted) return;

  const Duration limit = std::clamp(kMaxGrowth * measured(now), kMaxFirstDelay, kSlowest);
  own_.note(std::min(took, limit), now);
}

void Pace::note_peer(Duration measured, MonoTime now) { peers_.note(std::min(measured, kSlowest), now); }

Readings Pace::readings(MonoTime now) const {
  const auto recent = [&](Delay kind) {
    const Reading& last = readings_[std::to_underlying(kind)];
    return now - last.at <= kReadingLasts ? last.took : Duration::zero();
  };
  return {recent(Delay::kSync), recent(Delay::kRoundTrip), recent(Delay::kLateness)};
}

Duration Pace::margin(MonoTime now) const {
  const Duration slowest = std::max(own_.at(now), peers_.at(now));
  return std::max(min_margin_, kDelaysPerElection * (slowest - kQuick));
}

}  // namespace steppe::pace
