#include "agent/client/hooks/due_time.h"

#include <algorithm>

namespace steppe::client {
namespace {

constexpr Duration kWallClockLook = std::chrono::seconds(20);

}  // namespace

Duration DueTime::left(const io::Loop& loop) const {
  return std::max(Duration::zero(), std::min<Duration>(at_ - loop.now(), wall_ - loop.wall()));
}

io::Task<Result<>> sleep_until_due(io::Loop& loop, DueTime due, std::stop_token stop) {
  while (true) {
    STEPPE_CO_TRY_VOID(co_await io::sleep_for(loop, std::min(due.left(loop), kWallClockLook), stop));
    if (due.over(loop)) co_return Result<>();
  }
}

}  // namespace steppe::client
