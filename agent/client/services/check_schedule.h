#pragma once

#include <cstddef>
#include <string_view>

#include "agent/client/services/check_machine.h"
#include "init/base/clock.h"

namespace steppe::client {

// When one check runs. The checks of an allocation run in small batches: all at once would flood their target and need
// memory for as many connections, and one by one would wake the node for each. Pure.
class CheckSchedule {
 public:
  // `position` counts the checks of `owner` that begin together, from 0.
  CheckSchedule(Duration interval, std::string_view owner, size_t position, CheckMachine::Begin begin, MonoTime now);

  MonoTime next_run() const { return next_run_; }

  // A run has ended. Returns whether its result counts: a failure between two intervals does not.
  bool ran(CheckStatus result, MonoTime now);

 private:
  Duration interval_;
  Duration shift_;  // shortens the interval after the first pass
  MonoTime next_run_, due_;
  MonoTime eager_until_;
};

}  // namespace steppe::client
