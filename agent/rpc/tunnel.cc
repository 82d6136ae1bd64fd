#include "agent/rpc/tunnel.h"

namespace steppe::rpc {
namespace {

class Tunnel final : public io::Stream {
 public:
  Tunnel(std::unique_ptr<Channel> channel, io::Address peer, std::string received)
      : channel_(std::move(channel)), peer_(std::move(peer)), received_(std::move(received)) {}
  ~Tunnel() override { channel_->finish(); }  // what was written still goes out

  io::Task<Result<size_t>> read(ByteSpan into, io::Deadline deadline) override {
    while (at_ == received_.size()) {
      STEPPE_CO_TRY(std::optional<std::string> next, co_await channel_->receive(deadline));
      if (!next) co_return size_t{0};
      received_ = *std::move(next);
      at_ = 0;
    }
    const size_t count = received_.copy(reinterpret_cast<char*>(into.data()), into.size(), at_);
    at_ += count;
    co_return count;
  }
  io::Task<Result<>> write(ByteView bytes, io::Deadline deadline) override {
    return channel_->send(std::string(as_text(bytes)), std::move(deadline));
  }
  Result<> shutdown_write() override {
    channel_->finish();
    return {};
  }
  io::Address peer() const override { return peer_; }

 private:
  const std::unique_ptr<Channel> channel_;
  const io::Address peer_;
  std::string received_;
  size_t at_ = 0;
};

}  // namespace

std::unique_ptr<io::Stream> make_tunnel(std::unique_ptr<Channel> channel, io::Address peer, std::string received) {
  return std::make_unique<Tunnel>(std::move(channel), std::move(peer), std::move(received));
}

}  // namespace steppe::rpc
