#include "agent/endpoint/byte_stream.h"

#include "agent/schema/rpc.pb.h"
#include "init/io/scope.h"

namespace steppe::endpoint {
namespace {

class SocketOverStream final : public io::Stream {
 public:
  explicit SocketOverStream(endpoint::Stream& stream) : stream_(stream) {}

  io::Task<Result<size_t>> read(ByteSpan into, io::Deadline deadline) override {
    if (at_ == received_.size() && !has_ended_) {
      auto message = co_await stream_.receive(std::move(deadline));
      if (!message.ok()) co_return Error(message.error());
      if (*message == nullptr) co_return Error(Code::kIo, "the other agent has ended the connection");

      received_ = std::move(*(*message)->mutable_payload());
      at_ = 0;
      has_ended_ = received_.empty();
    }

    const size_t count = received_.copy(reinterpret_cast<char*>(into.data()), into.size(), at_);
    at_ += count;
    co_return count;
  }

  io::Task<Result<>> write(ByteView bytes, io::Deadline deadline) override {
    auto message = std::make_unique<schema::StreamReply>();
    message->mutable_payload()->assign(as_text(bytes));
    const Outcome<> sent = co_await stream_.send(std::move(message), std::move(deadline));
    if (!sent.ok()) co_return Error(sent.error());
    co_return Result<>();
  }

  // An empty write does this, since it may have to wait.
  Result<> shutdown_write() override { return {}; }
  io::Address peer() const override { return {}; }

 private:
  endpoint::Stream& stream_;
  std::string received_;
  size_t at_ = 0;
  bool has_ended_ = false;
};

// Only an error of reading is returned. A peer that reads no more may still have an answer on its way.
io::Task<Result<>> copy_one_way(io::Stream& from, io::Stream& to, uint64_t& total, std::stop_token stop) {
  const auto buffer = std::make_unique_for_overwrite<std::byte[]>(kMaxCarriedBytes);
  while (true) {
    STEPPE_CO_TRY(const size_t count, co_await from.read({buffer.get(), kMaxCarriedBytes}, {.stop = stop}));
    total += count;

    const Result<> written = co_await to.write({buffer.get(), count}, {.stop = stop});
    if (written.ok() && count > 0) continue;
    (void)to.shutdown_write();
    co_return Result<>();
  }
}

struct Carrying {
  io::Scope both;
  Carried& carried;
  int open_directions = 2;
};

io::Task<void> copy_to_far(io::Loop& loop, io::Stream& near, io::Stream& far, Duration linger, Carrying& state) {
  const Result<> read = co_await copy_one_way(near, far, state.carried.to_far, state.both.token());
  const bool is_last = --state.open_directions == 0;
  if (read.ok() && !is_last) {
    if (linger == Duration::max()) co_return;
    (void)co_await io::sleep_for(loop, linger, state.both.token());
  }
  state.both.request_stop();
}

io::Task<void> copy_to_near(io::Stream& near, io::Stream& far, Carrying& state) {
  const Result<> read = co_await copy_one_way(far, near, state.carried.to_near, state.both.token());
  if (!state.both.token().stop_requested()) state.carried.far_end = read;
  if (--state.open_directions == 0 || !read.ok()) state.both.request_stop();
}

}  // namespace

std::unique_ptr<io::Stream> socket_over(Stream& stream) { return std::make_unique<SocketOverStream>(stream); }

io::Task<void> carry_bytes(io::Loop& loop, io::Stream& near, io::Stream& far, CarryLimits limits, Carried& carried) {
  Carrying state{io::Scope(loop), carried};
  const std::stop_callback with_caller(limits.stop, [&state] { state.both.request_stop(); });
  state.both.spawn(copy_to_far(loop, near, far, limits.after_near_end, state));
  state.both.spawn(copy_to_near(near, far, state));
  co_await state.both.join();
}

}  // namespace steppe::endpoint
