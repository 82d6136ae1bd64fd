#include "agent/endpoint/distant_stream.h"

#include "agent/schema/rpc.pb.h"

namespace steppe::endpoint {
namespace {

class DistantStream final : public Stream {
 public:
  DistantStream(io::Loop& home, io::Loop& there, const std::stop_token& stop)
      : home_(home), there_(there), whole_(stop, there) {}
  ~DistantStream() override {
    there_.post([stream = std::move(stream_)] {});
  }

  io::Task<Outcome<>> open(Caller& caller, Method method, const Message& request, CallContext context) {
    context.home = &there_;
    context.deadline.stop = whole_.token();

    co_await io::MoveTo{there_};
    auto opened = co_await caller.open(method, request, std::move(context));
    co_await io::MoveTo{home_};
    STEPPE_CO_TRY(stream_, std::move(opened));
    co_return Outcome<>();
  }

  io::Task<Outcome<std::unique_ptr<schema::StreamReply>>> receive(io::Deadline deadline) override {
    const StopBridge stop(deadline.stop, there_);
    co_await io::MoveTo{there_};
    auto message = co_await stream_->receive({deadline.at, stop.token()});
    co_await io::MoveTo{home_};
    co_return message;
  }

  io::Task<Outcome<>> send(std::unique_ptr<schema::StreamReply> message, io::Deadline deadline) override {
    const StopBridge stop(deadline.stop, there_);
    co_await io::MoveTo{there_};
    Outcome<> sent = co_await stream_->send(std::move(message), {deadline.at, stop.token()});
    co_await io::MoveTo{home_};
    co_return sent;
  }

  // The stream is destroyed by a later message to the same loop.
  void finish() override {
    there_.post([stream = stream_.get()] { stream->finish(); });
  }

 private:
  io::Loop& home_;
  io::Loop& there_;
  const StopBridge whole_;
  std::unique_ptr<Stream> stream_;
};

}  // namespace

io::Task<Outcome<std::unique_ptr<Message>>> call_on(io::Loop& there, Caller& caller, Method method,
                                                    const Message& request, CallContext context) {
  io::Loop& home = *context.home;
  const StopBridge stop(context.deadline.stop, there);
  context.home = &there;
  context.deadline.stop = stop.token();

  co_await io::MoveTo{there};
  auto reply = co_await caller.call(method, request, std::move(context));
  co_await io::MoveTo{home};
  co_return reply;
}

io::Task<Outcome<std::unique_ptr<Stream>>> open_on(io::Loop& there, Caller& caller, Method method,
                                                   const Message& request, CallContext context) {
  auto stream = std::make_unique<DistantStream>(*context.home, there, context.deadline.stop);
  STEPPE_CO_TRY_VOID(co_await stream->open(caller, method, request, std::move(context)));
  co_return std::unique_ptr<Stream>(std::move(stream));
}

}  // namespace steppe::endpoint
