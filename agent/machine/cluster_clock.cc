#include "agent/machine/cluster_clock.h"

#include "agent/schema/machine.pb.h"
#include "agent/tls/vouched_time.h"
#include "init/base/text.h"
#include "init/sys/kernel/wall_clock.h"

namespace steppe::machine_api {
namespace {

constexpr Duration kClockRetry = std::chrono::seconds(10);

void move_clock(Duration by, std::string_view source, const log::Logger& logger) {
  const Result<> moved = kernel::shift_clock(by);
  if (moved.ok())
    logger.info("no time server answers: the clock was set", {{"from", source}, {"off_by", format_duration(by)}});
  else logger.error("the clock cannot be set", {{"error", moved.error()}});
}

}  // namespace

bool follows(const LeaderReading& reading) {
  if (std::chrono::abs(reading.ahead) < reading.round_trip + std::chrono::milliseconds(500)) return false;
  return reading.synchronized || reading.ahead > -std::chrono::minutes(1);
}

io::Task<void> follow_cluster_clock(io::Loop& loop, endpoint::Caller& servers, log::Logger logger, Duration period,
                                    std::stop_token stop) {
  const schema::EmptyRequest request;
  for (Duration pause = kClockRetry; (co_await io::sleep_for(loop, pause, stop)).ok();) {
    pause = period;
    if (kernel::clock_is_kept()) continue;

    // Until then no server's certificate is valid here.
    const Duration behind(tls::take_vouched_time().unix_ns - loop.wall().unix_ns);
    if (behind > Duration(0)) move_clock(behind, "a server's certificate", logger);

    const MonoTime asked = loop.now();
    const endpoint::CallContext context{.home = &loop, .deadline = io::Deadline::in(loop, kClockRetry, stop)};
    const auto answer = co_await servers.call<endpoint::Method::kStatusTime>(request, context);
    if (!answer.ok()) {
      pause = kClockRetry;
      continue;
    }

    const Duration trip = loop.now() - asked;
    const LeaderReading reading{Duration((*answer)->now() - loop.wall().unix_ns) + trip / 2, trip,
                                (*answer)->synchronized()};
    if (follows(reading) && !kernel::clock_is_kept()) move_clock(reading.ahead, "the cluster's leader", logger);
  }
}

}  // namespace steppe::machine_api
