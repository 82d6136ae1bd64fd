#include "agent/client/services/check_machine.h"

namespace steppe::client {

std::string_view check_status_name(CheckStatus status) {
  return status == CheckStatus::kPassing ? "passing" : status == CheckStatus::kWarning ? "warning" : "critical";
}

bool CheckMachine::record(CheckStatus result, MonoTime now) {
  const bool failed = result == CheckStatus::kCritical;
  successes_ = failed ? 0 : successes_ + 1;
  failures_ = failed ? failures_ + 1 : 0;
  if ((resumed_ && !has_run_) ||
      (failed ? failures_ >= policy_.failures_before_critical : successes_ >= policy_.successes)) {
    status_ = result;
  } else if (policy_.failures_before_warning > 0 && failures_ >= policy_.failures_before_warning &&
             status_ == CheckStatus::kPassing) {
    status_ = CheckStatus::kWarning;
  }
  has_run_ = true;
  const bool healthy =
      status_ == CheckStatus::kPassing || (status_ == CheckStatus::kWarning && policy_.ignore_warnings);
  unhealthy_ = healthy || now < counts_from_ ? 0 : unhealthy_ + 1;
  if (policy_.restart_limit <= 0 || unhealthy_ < policy_.restart_limit) return false;
  task_started(now);
  return true;
}

}  // namespace steppe::client
