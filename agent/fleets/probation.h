#pragma once

#include <optional>
#include <string>
#include <vector>

#include "agent/schema/fleets.pb.h"
#include "init/base/clock.h"

namespace steppe::schema {
class Allocation;
}

// Watches a version on a device after its verdict (decision 0480). It reads only task events and checks, which nodes of
// every release report. Pure.
//
//   event                                        record
//   a task crashes, or a check fails             doubt, which holds the update up
//   the task then runs on, or the check passes   no doubt
//   the same task crashes again, a minute or     a late failure: the former version is the good one again
//     more after the first crash was seen
//   the check fails until its deadline           the same
//   either of those while it must wait           still doubt
//   the time is over, and the device is seen     no probation
//   another version begins before that           the last version that passed is kept
//   the device returns to the interrupted one    its probation begins again
//   such trouble if excused, or at other times   unsteady, which excuses the next version
namespace steppe::fleets {

struct Crash {
  std::string task;  // with its allocation's name
  WallTime at = {};  // by the device's clock
  Duration cycle = {};  // how long the task had run, and then waited
  std::string message = {};
  std::string alloc_id = {};
  bool was_healthy = true;
};

// Restarts that someone has asked for are none, and neither is an exit with 0.
std::vector<Crash> crashes_of(const schema::Allocation& alloc);

struct FailingCheck {
  std::string message;
  std::string alloc_id = {};
  Duration patience = {};
};

// How a device's allocations of one version behave.
struct Conduct {
  Duration probation = {};  // zero: the version has none
  WallTime healthy_at = {};  // the last of their verdicts
  bool has_own_verdict = false;  // An update in place may keep the verdict on an earlier version.
  std::vector<Crash> crashes = {};  // the oldest first
  std::optional<FailingCheck> check = {};
  bool is_observed = true;  // The device is online, and no task is paused.
  bool is_interrupted = false;  // The device has begun another version, or runs none.
  bool is_eligible = true;

  // See comparison.h.
  bool awaits_control = false;
  bool awaits_its_end = false;  // Going back would prove nothing, so trouble counts only if it outlasts the probation.
  bool would_be_control = false;
};

// `before` is the record as stored, and `record` the result of judge_device(). `conduct` is of the latter's good version.
void watch_probation(const schema::DeviceRecord& before, const Conduct& conduct, WallTime now,
                     schema::DeviceRecord& record);

// Returns when time alone may change the record.
std::optional<WallTime> next_look(const schema::DeviceRecord& record, WallTime now);

}  // namespace steppe::fleets
