#pragma once

#include <array>
#include <cstdint>

#include "init/base/clock.h"

namespace steppe::pace {

// The longest of some durations, of which each counts half as much after every kHalfLife. Pure.
class Peak {
 public:
  static constexpr Duration kHalfLife = std::chrono::seconds(30);

  void note(Duration value, MonoTime now);
  Duration at(MonoTime now) const;
  MonoTime raised_at() const { return raised_at_; }

 private:
  Duration value_{};
  MonoTime raised_at_;
};

enum class Delay : uint8_t {
  kSync,  // of Raft's log
  kRoundTrip,  // to a server of this region
  kLateness,  // of a timer on this loop
};

// Each kind's last delay of a second or more, for operators. Zero: there was none within kReadingLasts.
struct Readings {
  Duration sync{}, round_trip{}, lateness{};
};
inline constexpr Duration kReadingLasts = std::chrono::seconds(20);

// The measured pace of an agent, from which its timeouts derive. Pure.
//
// The pace is the Peak of all delays. A single delay may be an accident, such as a suspended machine or a healed
// partition, so it counts for half a second at most. Each further one may raise the pace fourfold.
//
// Only liveness may depend on it: agents disagree about the pace, and it changes at any moment.
class Pace {
 public:
  static constexpr Duration kQuick = std::chrono::milliseconds(250);  // The usual timeouts allow for this.
  static constexpr Duration kSlowest = std::chrono::seconds(8);

  // A delay of length `took` has ended now.
  void note(Delay kind, Duration took, MonoTime now);
  // Another server's measured(). It is not passed on, so servers cannot keep each other slow.
  void note_peer(Duration measured, MonoTime now);
  void set_min_margin(Duration margin) { min_margin_ = margin; }

  Duration measured(MonoTime now) const { return own_.at(now); }
  Readings readings(MonoTime now) const;

  // What the election timeout gets on top: an election is four delays in a row. Zero on quick hardware.
  Duration margin(MonoTime now) const;
  // Any other timeout. It gets two margins, as an election may begin only after twice its timeout.
  Duration extend(Duration usual, MonoTime now) const { return usual + 2 * margin(now); }

 private:
  struct Reading {
    Duration took{};
    MonoTime at;
  };

  Peak own_, peers_;
  Duration min_margin_{};
  std::array<Reading, 3> readings_;  // by Delay
};

}  // namespace steppe::pace
