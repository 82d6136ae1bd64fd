#pragma once

#include <optional>
#include <string>

#include "init/base/clock.h"

namespace steppe::devices {

// Whether a card is healthy, from one look at it after another. Pure.
//
//   state    leaves by                                              guard
//   healthy  a fault -> faulty                                      at once: the task on it makes no progress
//            max_celsius or more in two looks in a row -> hot       a sensor may spike once
//   hot      a fault -> faulty
//            10 degrees below max_celsius for recover_after         a card cools as soon as its task is gone
//   faulty   no fault, and not hot, for recover_after -> healthy    a bad riser comes and goes
class CardHealth {
 public:
  CardHealth(int64_t max_celsius, Duration recover_after) : max_celsius_(max_celsius), recover_after_(recover_after) {}

  // `fault` is empty when the card has answered and reported none.
  void look(const std::string& fault, std::optional<double> celsius, MonoTime now);

  const std::string& fault() const { return fault_; }  // empty: healthy
  bool hot() const { return hot_; }
  // For how long every look has found a fault other than heat.
  Duration broken_for(MonoTime now) const { return broken_since_ ? now - *broken_since_ : Duration::zero(); }

 private:
  int64_t max_celsius_;
  Duration recover_after_;
  std::string fault_;
  bool hot_ = false;
  int hot_looks_ = 0;
  MonoTime last_bad_;
  std::optional<MonoTime> broken_since_;
};

}  // namespace steppe::devices
