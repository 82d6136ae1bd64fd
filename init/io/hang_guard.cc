#include "init/io/hang_guard.h"

namespace steppe::io {

Task<Result<>> HangGuard::run_call(std::shared_ptr<State> state, Work work, Work too_late, Deadline deadline) {
  while (state->given_up != 0) STEPPE_CO_TRY_VOID(co_await state->returned.wait(deadline));
  if (deadline.stop.stop_requested()) co_return Error(Code::kCancelled, "stopped");

  struct Call {
    Waiter* waiter = nullptr;  // null: it was given up
    bool returned = false;
  };
  Waiter waiter(state->loop);
  const auto call = std::make_shared<Call>(&waiter);
  Work done = [state, call, too_late = std::move(too_late)]() mutable {
    call->returned = true;
    if (call->waiter != nullptr) return call->waiter->complete({});

    --state->given_up;
    state->returned.pulse();
    too_late();
  };
  state->loop.run_on_spare_thread(std::move(work), std::move(done));

  const Result<> waited = co_await waiter.wait(std::move(deadline));
  if (call->returned) co_return Result<>();

  call->waiter = nullptr;
  ++state->given_up;
  co_return waited;
}

}  // namespace steppe::io
