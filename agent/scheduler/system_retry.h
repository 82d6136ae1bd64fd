#pragma once

#include "agent/scheduler/eval_run.h"

namespace steppe::scheduler {

// Paces the replacement of a system job's failed allocations. Such a job has no `reschedule` block, so the pauses are
// fixed: 10 s, doubling up to 5 minutes. Evaluations that no failure has caused replace at once, except in a fleet.
class SystemRetries {
 public:
  explicit SystemRetries(EvalRun& run) : run_(run) {}

  // Whether the replacement has to wait. If so, finish() sees to an evaluation at the end of the pause, if it has one.
  bool waits(const schema::Allocation& failed);
  // Notes the pause in the replacement, so that the next one is longer.
  void track(const schema::Allocation& failed, schema::Allocation& replacement) const;
  void finish();

 private:
  EvalRun& run_;
  std::optional<WallTime> next_;
};

}  // namespace steppe::scheduler
