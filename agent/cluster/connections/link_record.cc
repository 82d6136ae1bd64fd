#include "agent/cluster/connections/link_record.h"

namespace steppe::connections {
namespace {

constexpr Duration kClockTolerance = std::chrono::minutes(1);  // A greeting may be on its way for that long.

class MeteredStream final : public io::Stream {
 public:
  MeteredStream(std::unique_ptr<io::Stream> below, const Clock& clock, LinkRecord& record, Metering metering)
      : below_(std::move(below)),
        clock_(clock),
        record_(record),
        pauses_(metering == Metering::kBytes ? unread_pauses_ : record.pauses) {
    pauses_ = Pauses(clock_.now());
  }

  io::Task<Result<size_t>> read(ByteSpan into, io::Deadline deadline) override {
    Result<size_t> count = co_await below_->read(into, std::move(deadline));
    if (count.ok()) record_.bytes_received += *count;
    if (count.ok() && *count > 0) pauses_.note_received(clock_.now());
    else if (count.ok() || count.error().sys_errno() != 0) pauses_.note_end(clock_.now());
    co_return count;
  }

  io::Task<Result<>> write(ByteView bytes, io::Deadline deadline) override {
    record_.bytes_sent += bytes.size();
    pauses_.note_sent(clock_.now());
    return below_->write(bytes, std::move(deadline));
  }

  Result<> shutdown_write() override { return below_->shutdown_write(); }
  io::Address peer() const override { return below_->peer(); }

 private:
  std::unique_ptr<io::Stream> below_;
  const Clock& clock_;
  LinkRecord& record_;
  Pauses unread_pauses_;
  Pauses& pauses_;
};

}  // namespace

Duration LinkRecord::clock_offset(const Clock& clock) const {
  return Duration(server_epoch_ns ? clock.wall().unix_ns - clock.now().ns - *server_epoch_ns : 0);
}

bool LinkRecord::clock_is_wrong(const Clock& clock) const {
  return std::chrono::abs(clock_offset(clock)) > kClockTolerance;
}

std::unique_ptr<io::Stream> metered(std::unique_ptr<io::Stream> below, const Clock& clock, LinkRecord& record,
                                    Metering metering) {
  return std::make_unique<MeteredStream>(std::move(below), clock, record, metering);
}

}  // namespace steppe::connections
