#include "agent/cluster/connections/shared_port.h"

#include <algorithm>
#include <cstring>

namespace steppe::connections {
namespace {

constexpr char kHandshakeRecord = 22;
constexpr size_t kRecordHeader = 5, kLargestRecord = 16 << 10;  // RFC 8446, 5.1
constexpr std::string_view kAgentAlpnExtension("\0\x10\0\x0b\0\x09\x08steppe/1", 15);  // RFC 7301, 3.1

bool is_partial_handshake(std::string_view bytes) {
  if (!bytes.empty() && bytes[0] != kHandshakeRecord) return false;
  if (bytes.size() < kRecordHeader) return true;

  const size_t length = size_t{static_cast<uint8_t>(bytes[3])} << 8 | static_cast<uint8_t>(bytes[4]);
  return length <= kLargestRecord && bytes.size() < kRecordHeader + length;
}

Error taken_over() { return {Code::kCancelled, "the connection is an agent's"}; }

class PeekedStream final : public io::Stream {
 public:
  PeekedStream(std::unique_ptr<io::Stream> below, std::string unread, TakeAgent take)
      : below_(std::move(below)), peer_(below_->peer()), unread_(std::move(unread)), take_(std::move(take)) {}

  io::Task<Result<size_t>> read(ByteSpan into, io::Deadline deadline) override {
    if (take_ || !unread_.empty()) return read_first_bytes(into, std::move(deadline));
    return below_->read(into, std::move(deadline));
  }

  io::Task<Result<>> write(ByteView bytes, io::Deadline deadline) override {
    return below_ ? below_->write(bytes, std::move(deadline)) : refuse_write();
  }

  Result<> shutdown_write() override { return below_ ? below_->shutdown_write() : Result<>(taken_over()); }
  io::Address peer() const override { return peer_; }

 private:
  static io::Task<Result<>> refuse_write() { co_return taken_over(); }

  io::Task<Result<size_t>> read_first_bytes(ByteSpan into, io::Deadline deadline) {
    if (!below_) co_return taken_over();

    while (take_ && is_partial_handshake(unread_)) {
      STEPPE_CO_TRY(const size_t count, co_await below_->read(into, deadline));
      if (count == 0) break;
      unread_.append(as_text(into.first(count)));
    }
    if (take_ && unread_.starts_with(kHandshakeRecord) && unread_.contains(kAgentAlpnExtension)) {
      take_(std::move(below_), std::move(unread_));
      co_return taken_over();
    }
    take_ = nullptr;

    const size_t count = std::min(into.size(), unread_.size());
    std::memcpy(into.data(), unread_.data(), count);
    unread_.erase(0, count);
    if (unread_.empty()) unread_.shrink_to_fit();
    co_return count;
  }

  std::unique_ptr<io::Stream> below_;  // is null once it was taken
  const io::Address peer_;
  std::string unread_;
  TakeAgent take_;  // is empty once the stream is known to stay
};

class DivertingListener final : public io::Listener {
 public:
  DivertingListener(std::unique_ptr<io::Listener> below, TakeAgent take)
      : below_(std::move(below)), take_(std::move(take)) {}

  io::Task<Result<std::unique_ptr<io::Stream>>> accept(io::Deadline deadline) override {
    STEPPE_CO_TRY(std::unique_ptr<io::Stream> stream, co_await below_->accept(std::move(deadline)));
    co_return std::unique_ptr<io::Stream>(std::make_unique<PeekedStream>(std::move(stream), "", take_));
  }
  io::Address local() const override { return below_->local(); }

 private:
  std::unique_ptr<io::Listener> below_;
  TakeAgent take_;
};

}  // namespace

std::unique_ptr<io::Listener> divert_agents(std::unique_ptr<io::Listener> below, TakeAgent take) {
  return std::make_unique<DivertingListener>(std::move(below), std::move(take));
}

std::unique_ptr<io::Stream> with_first_bytes(std::unique_ptr<io::Stream> below, std::string first_bytes) {
  return std::make_unique<PeekedStream>(std::move(below), std::move(first_bytes), nullptr);
}

}  // namespace steppe::connections
