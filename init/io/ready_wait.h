#pragma once

#include <coroutine>
#include <optional>
#include <stop_token>

#include "init/io/wait.h"

namespace steppe::io {

// wait_ready() inside the awaiting coroutine's own frame: every idle connection holds one. `deadline` outlives the wait.
class ReadyWait {
 public:
  ReadyWait(Loop& loop, int fd, Readiness readiness, const Deadline& deadline)
      : loop_(loop), deadline_(deadline), fd_(fd), readiness_(readiness) {}
  ReadyWait(const ReadyWait&) = delete;

  bool await_ready();
  void await_suspend(std::coroutine_handle<> waiting);
  Result<> await_resume();

 private:
  struct Stopped {
    ReadyWait& wait;
    void operator()() const { wait.complete(Error(Code::kCancelled, "stopped")); }
  };

  void complete(Result<> result);

  Loop& loop_;
  const Deadline& deadline_;
  const int fd_;
  const Readiness readiness_;
  std::coroutine_handle<> waiting_;  // until the first complete()
  Loop::WatchId watch_ = 0;
  Loop::TimerId timer_ = 0;
  std::optional<std::stop_callback<Stopped>> stopped_;
  Result<> result_;
};

}  // namespace steppe::io
