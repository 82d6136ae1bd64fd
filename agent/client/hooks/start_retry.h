#pragma once

#include <functional>
#include <string>

#include "init/base/log.h"
#include "init/io/backoff.h"

namespace steppe::client {

// Paces the tries of something that holds up a task's start, and makes sure that its error is logged and shown. Loop
// thread only.
class StartRetry {
 public:
  using Show = std::function<void(const Error&)>;

  // `loop` and `rng` outlive it. `show` gets the first error, and later ones that differ. A task keeps few events, so
  // errors that keep changing are shown less and less often.
  StartRetry(io::Loop& loop, Rng& rng, log::Logger logger, io::Backoff::Steps steps, Show show)
      : backoff_(loop, rng, steps), logger_(std::move(logger)), show_(std::move(show)) {}

  // Sleeps until the next try. kCancelled when stopped.
  io::Task<Result<>> pause(const Error& error, std::stop_token stop);
  // After a try that has succeeded, the next error is a first one again.
  void reset();

 private:
  io::Backoff backoff_;
  log::Logger logger_;
  Show show_;
  std::string shown_;
  int show_from_failure_ = 0;
};

}  // namespace steppe::client
