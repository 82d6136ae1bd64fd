#include "init/io/ready_wait.h"

namespace steppe::io {

bool ReadyWait::await_ready() {
  if (deadline_.stop.stop_requested()) result_ = Error(Code::kCancelled, "stopped");
  return !result_.ok();
}

void ReadyWait::await_suspend(std::coroutine_handle<> waiting) {
  waiting_ = waiting;
  if (deadline_.finite())
    timer_ = loop_.start_timer(deadline_.at, [this] { complete(Error(Code::kTimeout, "deadline passed")); });
  stopped_.emplace(deadline_.stop, Stopped{*this});

  Result<Loop::WatchId> watch = loop_.watch(fd_, readiness_, [this] { complete({}); });
  if (watch.ok()) watch_ = *watch;
  else complete(std::move(watch).error());
}

void ReadyWait::complete(Result<> result) {
  if (!waiting_) return;

  result_ = std::move(result);
  loop_.post([waiting = std::exchange(waiting_, nullptr)] { waiting.resume(); });
}

Result<> ReadyWait::await_resume() {
  stopped_.reset();
  if (timer_ != 0) loop_.cancel_timer(timer_);
  if (watch_ != 0 && !result_.ok()) loop_.unwatch(watch_);
  return std::move(result_);
}

}  // namespace steppe::io
