#include "agent/client/context/task_volumes.h"

#include "init/io/backoff.h"

namespace steppe::client {
namespace {

constexpr io::Backoff::Steps kVolumeBackoff{std::chrono::milliseconds(50), std::chrono::seconds(2)};
// What passes in a moment is not worth one of the task's few events.
constexpr Duration kWaitWithoutEvent = std::chrono::milliseconds(300);

}  // namespace

io::Task<VolumeWait::Acquired> VolumeWait::until_acquired(std::function<io::Task<Acquired>()> acquire,
                                                          std::stop_token stop) const {
  const MonoTime began = loop.now();
  io::Backoff backoff(loop, rng, kVolumeBackoff);
  std::string reported;
  while (true) {
    Acquired mount = co_await acquire();
    if (mount.ok() || mount.error().code() != Code::kUnavailable || stop.stop_requested())
      co_return std::move(mount).wrap("volume " + source);

    if (loop.now() - began >= kWaitWithoutEvent && mount.error().message() != reported) {
      reported = mount.error().message();
      request.report_wait(source, reported);
    }
    STEPPE_CO_TRY_VOID(co_await backoff.wait(stop));
  }
}

// NOLINTNEXTLINE(performance-unnecessary-value-param): the coroutine that overrides it keeps both
io::Task<Result<>> TaskVolumes::renew_lease(std::string, io::Deadline) {
  co_return Error(Code::kUnsupported, "this node keeps no leases");
}

}  // namespace steppe::client
