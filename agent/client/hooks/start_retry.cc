#include "agent/client/hooks/start_retry.h"

namespace steppe::client {

io::Task<Result<>> StartRetry::pause(const Error& error, std::stop_token stop) {
  if (stop.stop_requested()) return backoff_.wait(std::move(stop));

  if (backoff_.worth_logging()) logger_.warn("the task cannot start yet", {{"error", error}});
  if (error.message() != shown_ && backoff_.failures() >= show_from_failure_) {
    shown_ = error.message();
    show_from_failure_ = 2 * backoff_.failures() + 1;
    show_(error);
  }
  return backoff_.wait(std::move(stop));
}

void StartRetry::reset() {
  backoff_.reset();
  shown_.clear();
  show_from_failure_ = 0;
}

}  // namespace steppe::client
