#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <type_traits>
#include <utility>

#include "init/io/wait.h"

namespace steppe::io {

// Blocking calls into one thing that may never answer: a user's mount, a task's executor, the system's resolver. Each
// call has a deadline and runs on a spare thread. While a call that was given up has not returned, further ones wait for
// it instead of taking another thread. Loop thread only.
class HangGuard {
 public:
  explicit HangGuard(Loop& loop) : state_(std::make_shared<State>(loop)) {}

  // `work` returns a Result and owns all that it uses, because it may outlive its caller. kTimeout or kCancelled at the
  // deadline; `work` may still take effect then, and `late` gets its result, on the loop.
  template <class F, class R = std::invoke_result_t<F&>>
  Task<R> run(F work, Deadline deadline, std::type_identity_t<std::function<void(R)>> late = {}) {
    const auto result = std::make_shared<std::optional<R>>();
    Work call = [result, work = std::move(work)]() mutable { result->emplace(work()); };
    Work too_late = [result, late = std::move(late)] {
      if (late) late(std::move(**result));
    };

    const Result<> returned = co_await run_call(state_, std::move(call), std::move(too_late), std::move(deadline));
    if (!returned.ok()) co_return returned.error();
    co_return std::move(**result);
  }

  // Whether a call that was given up has still not returned.
  bool stuck() const { return state_->given_up != 0; }

 private:
  struct State {
    explicit State(Loop& on) : loop(on), returned(on) {}
    Loop& loop;
    Event returned;  // pulsed
    size_t given_up = 0;
  };
  static Task<Result<>> run_call(std::shared_ptr<State> state, Work work, Work too_late, Deadline deadline);

  std::shared_ptr<State> state_;
};

}  // namespace steppe::io
