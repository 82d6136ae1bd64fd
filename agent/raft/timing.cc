#include "agent/raft/timing.h"

#include <algorithm>
#include <utility>

#include "agent/raft/node_transfer.h"
#include "agent/raft/wire.h"

namespace steppe::raft {
namespace {

constexpr Duration kProbeInterval = std::chrono::seconds(1), kMaxBackoff = std::chrono::seconds(32);

// `asked` is on the prober's clock. A later release may append fields.
std::string encode_probe(FrameKind kind, MonoTime asked, const pace::Pace& own, MonoTime now) {
  const pace::Readings readings = own.readings(now);
  WireWriter writer;
  writer.put_u8(std::to_underlying(kind));
  for (const Duration value :
       {asked - MonoTime(), own.measured(now), readings.sync, readings.round_trip, readings.lateness})
    writer.put_u64(static_cast<uint64_t>(value.count()));
  return writer.take();
}

Duration read_duration(WireReader& reader) {
  return Duration(static_cast<int64_t>(std::min<uint64_t>(reader.u64(), INT64_MAX)));
}

}  // namespace

Duration Timing::election_timeout(MonoTime now) const { return std::max(usual_ + pace_.margin(now), backoff_.at(now)); }

bool Timing::tick_counts(MonoTime now) {
  const Duration timeout = election_timeout(now);
  credit_ += usual_;
  if (credit_ < timeout) return false;

  credit_ %= timeout;
  return true;
}

void Timing::back_off(MonoTime now) { backoff_.note(std::min(2 * election_timeout(now), kMaxBackoff), now); }

std::optional<std::string> Timing::take_probe(MonoTime now) {
  const bool is_slow = pace_.measured(now) > pace::Pace::kQuick || backoff_.at(now) > usual_;
  if (!is_slow || now < next_probe_) return std::nullopt;

  next_probe_ = now + kProbeInterval;
  return encode_probe(FrameKind::kProbe, now, pace_, now);
}

std::optional<std::string> Timing::receive(PeerId from, std::string_view frame, MonoTime now) {
  WireReader reader(frame);
  const auto kind = static_cast<FrameKind>(reader.u8());
  const MonoTime asked = MonoTime() + read_duration(reader);
  const Duration measured = read_duration(reader);
  const pace::Readings readings{read_duration(reader), read_duration(reader), read_duration(reader)};
  if (!reader.ok()) return std::nullopt;

  pace_.note_peer(measured, now);
  reports_[from] = {readings, now};
  if (kind == FrameKind::kProbe) return encode_probe(FrameKind::kProbeAnswer, asked, pace_, now);

  pace_.note(pace::Delay::kRoundTrip, now - asked, now);
  return std::nullopt;
}

pace::Readings Timing::readings_of(PeerId peer, MonoTime now) const {
  const auto report = reports_.find(peer);
  if (report == reports_.end() || now - report->second.at > pace::kReadingLasts) return {};
  return report->second.readings;
}

bool Timing::take_news(MonoTime now) {
  const Duration timeout = election_timeout(now);
  const bool is_back = timeout == usual_ && announced_ != usual_;
  if (!is_back && timeout <= 2 * announced_ && 2 * timeout >= announced_) return false;

  announced_ = timeout;
  return true;
}

}  // namespace steppe::raft
