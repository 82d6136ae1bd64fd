#pragma once

#include <cstdint>
#include <string_view>

#include "init/base/clock.h"

namespace steppe::client {

enum class CheckStatus : uint8_t { kPassing, kWarning, kCritical };
std::string_view check_status_name(CheckStatus status);

struct CheckPolicy {
  CheckStatus initial = CheckStatus::kCritical;
  // How many results in a row it takes to change the status.
  int64_t successes = 0, failures_before_warning = 0, failures_before_critical = 0;
  // check_restart. A limit of 0 is none.
  int64_t restart_limit = 0;
  Duration grace{};
  bool ignore_warnings = false;
};

// A check's status from its results, and when it asks for a restart. Pure.
class CheckMachine {
 public:
  // A check that an earlier agent has run takes its first result at once: it has been through its counts then.
  enum class Begin : uint8_t { kFresh, kResumed };
  CheckMachine(CheckPolicy policy, Begin begin, MonoTime now)
      : policy_(policy),
        status_(policy.initial),
        resumed_(begin == Begin::kResumed),
        counts_from_(now + policy.grace) {}

  // True: restart the task.
  bool record(CheckStatus result, MonoTime now);
  // The task has started again, and gets its grace again.
  void task_started(MonoTime now) {
    counts_from_ = now + policy_.grace;
    unhealthy_ = 0;
  }

  CheckStatus status() const { return status_; }
  bool has_run() const { return has_run_; }
  // Whether it is critical by its results, and not only because it has yet to pass.
  bool has_failed() const { return failures_ > 0 && failures_ >= policy_.failures_before_critical; }

 private:
  CheckPolicy policy_;
  CheckStatus status_;
  bool resumed_, has_run_ = false;
  int64_t successes_ = 0, failures_ = 0, unhealthy_ = 0;
  MonoTime counts_from_;
};

}  // namespace steppe::client
