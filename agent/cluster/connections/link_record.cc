#include "agent/cluster/connections/link_record.h"

namespace steppe::connections {
namespace {

constexpr Duration kClockTolerance = std::chrono::minutes(1);  // A greeting may be on its way for that long.

class MeteredStream final : public io::Stream {
 public:
  MeteredStream(std::unique_ptr<io::Stream> below, LinkRecord& record) : below_(std::move(below)), record_(record) {}

  io::Task<Result<size_t>> read(ByteSpan into, io::Deadline deadline) override {
    Result<size_t> count = co_await below_->read(into, std::move(deadline));
    if (count.ok()) record_.bytes_received += *count;
    co_return count;
  }

  io::Task<Result<>> write(ByteView bytes, io::Deadline deadline) override {
    record_.bytes_sent += bytes.size();
    return below_->write(bytes, std::move(deadline));
  }

  Result<> shutdown_write() override { return below_->shutdown_write(); }
  io::Address peer() const override { return below_->peer(); }

 private:
  std::unique_ptr<io::Stream> below_;
  LinkRecord& record_;
};

}  // namespace

Duration LinkRecord::clock_offset(const Clock& clock) const {
  return Duration(server_epoch_ns ? clock.wall().unix_ns - clock.now().ns - *server_epoch_ns : 0);
}

bool LinkRecord::clock_is_wrong(const Clock& clock) const {
  return std::chrono::abs(clock_offset(clock)) > kClockTolerance;
}

std::unique_ptr<io::Stream> metered(std::unique_ptr<io::Stream> below, LinkRecord& record) {
  return std::make_unique<MeteredStream>(std::move(below), record);
}

}  // namespace steppe::connections
