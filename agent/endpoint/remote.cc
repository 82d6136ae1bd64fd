#include "agent/endpoint/remote.h"

#include <google/protobuf/arena.h>

#include <algorithm>
#include <format>
#include <optional>

#include "agent/endpoint/router.h"
#include "agent/schema/cluster.pb.h"
#include "agent/schema/rpc.pb.h"
#include "init/base/assert.h"
#include "init/base/text.h"
#include "init/io/scope.h"

namespace steppe::endpoint {
namespace {

// The first byte of a message behind the request. On the wire: append only.
enum class Part : char { kContent = 0, kFailure = 1, kOpened = 2 };

// A call over a session was passed on once at least, whatever it says, and its count must not wrap around to none.
constexpr uint32_t kMostHopsTold = 255;
constexpr char kOpened = static_cast<char>(Part::kOpened);
constexpr Duration kFirstWords = std::chrono::seconds(10);  // for a caller that opens a channel and falls silent

std::string encode(Part part, const Message& message) {
  std::string out(1, static_cast<char>(part));
  message.AppendToString(&out);
  return out;
}

std::string encode(const Failure& failure) {
  schema::CallFailure out;
  out.set_http_status(failure.http_status());
  out.set_code(static_cast<uint32_t>(failure.code()));
  out.set_message(failure.message());
  out.set_harms(failure.harms());
  return encode(Part::kFailure, out);
}

Failure corrupt(std::string_view what) {
  return Error(Code::kCorrupt, std::format("the other agent's answer does not decode: {}", what));
}

// Reads a message behind the request into `into`, or gives the failure that it is.
Outcome<> decode(std::string_view bytes, Message& into) {
  if (bytes.empty()) return corrupt("it is empty");
  const std::string_view content = bytes.substr(1);
  const auto size = static_cast<int>(content.size());
  if (bytes[0] == static_cast<char>(Part::kContent)) {
    if (!into.ParseFromArray(content.data(), size)) return corrupt(into.GetTypeName());
    return {};
  }
  schema::CallFailure failure;
  if (!failure.ParseFromArray(content.data(), size) || failure.code() > static_cast<uint32_t>(kLastCode)) {
    return corrupt("a failure");
  }

  Failure out(static_cast<int>(failure.http_status()), static_cast<Code>(failure.code()), failure.message());
  out.set_harms(failure.harms());
  return out;
}

// What the end of a channel says about a call that went out on it.
Failure lost(const Row& row, const Error& error) {
  if (error.code() == Code::kTimeout) return error;
  const bool untouched = error.code() == Code::kUnavailable || row.kind == Kind::kRead;
  return {500, untouched ? Code::kNotHere : Code::kUncertain, std::format("{}: {}", row.name, error.message())};
}

// A streaming method's conversation on a channel.
class ChannelStream final : public Stream {
 public:
  ChannelStream(const Row& row, std::unique_ptr<rpc::Channel> channel) : row_(row), channel_(std::move(channel)) {}

  io::Task<Outcome<std::unique_ptr<schema::StreamReply>>> receive(io::Deadline deadline) override {
    auto next = co_await channel_->receive(std::move(deadline));
    if (!next.ok()) co_return lost(row_, next.error());
    if (!*next) co_return std::unique_ptr<schema::StreamReply>();
    auto message = std::make_unique<schema::StreamReply>();
    STEPPE_CO_TRY_VOID(decode(**next, *message));
    co_return message;
  }
  io::Task<Outcome<>> send(std::unique_ptr<schema::StreamReply> message, io::Deadline deadline) override {
    Result<> sent = co_await channel_->send(encode(Part::kContent, *message), std::move(deadline));
    if (!sent.ok()) co_return Error(Code::kCancelled, sent.error().message());
    co_return Outcome<>();
  }
  void finish() override { channel_->finish(); }

 private:
  const Row& row_;
  std::unique_ptr<rpc::Channel> channel_;
};

}  // namespace

io::Task<Outcome<std::unique_ptr<rpc::Channel>>> Remote::begin(Method method, const Message& request,
                                                               const CallContext& context) {
  STEPPE_ASSERT(context.home == &loop_);
  const Row& at = row(method);
  auto channel = co_await session_->open(std::string(at.name), context.deadline);
  if (!channel.ok()) {
    if (channel.error().code() == Code::kCancelled) co_return Error(channel.error());
    co_return Failure(500, Code::kNotHere, channel.error().message());
  }
  schema::CallHead head;
  head.set_token(std::string(context.token.reveal()));
  head.set_token_digest(context.token_digest);
  head.set_hops(context.hops + 1);
  head.set_origin(to_utf8(context.hops == 0 ? context.peer.address : context.origin));
  head.set_recorded(context.recorded);
  if (context.deadline.finite()) head.set_timeout_ns((context.deadline.at - loop_.now()).count());
  Result<> sent = co_await (*channel)->send(head.SerializeAsString(), context.deadline);
  if (sent.ok()) sent = co_await (*channel)->send(request.SerializeAsString(), context.deadline);
  if (sent.ok()) co_return *std::move(channel);
  if (sent.error().code() == Code::kExhausted) co_return too_large(sent.error().message());
  co_return Failure(500, Code::kNotHere, sent.error().message());  // a request that is not whole is not served
}

io::Task<Outcome<std::unique_ptr<Message>>> Remote::call(Method method, const Message& request, CallContext context) {
  STEPPE_CO_TRY(const std::unique_ptr<rpc::Channel> channel, co_await begin(method, request, context));
  auto answer = co_await channel->receive(context.deadline);
  if (!answer.ok()) co_return lost(row(method), answer.error());
  if (!*answer) co_return corrupt("it ended without one");
  std::unique_ptr<Message> reply = new_reply(method);
  STEPPE_CO_TRY_VOID(decode(**answer, *reply));
  channel->finish();
  co_return reply;
}

io::Task<Outcome<std::unique_ptr<Stream>>> Remote::open(Method method, const Message& request, CallContext context) {
  STEPPE_CO_TRY(std::unique_ptr<rpc::Channel> channel, co_await begin(method, request, context));
  // The method is at work, or says why not.
  auto first = co_await channel->receive(context.deadline);
  if (!first.ok()) co_return lost(row(method), first.error());
  if (!*first) co_return corrupt("it ended without one");
  if (**first != std::string_view(&kOpened, 1)) {
    schema::StreamReply none;
    STEPPE_CO_TRY_VOID(decode(**first, none));
    co_return corrupt("a stream that did not open");
  }
  co_return std::unique_ptr<Stream>(std::make_unique<ChannelStream>(row(method), std::move(channel)));
}

namespace {

// From the caller to the method.
io::Task<void> pump_in(rpc::Channel& channel, Stream& stream, std::stop_token stop) {
  while (true) {
    auto next = co_await channel.receive({.stop = stop});
    if (!next.ok()) co_return;
    if (!*next) break;
    auto message = std::make_unique<schema::StreamReply>();
    if (!decode(**next, *message).ok()) co_return;
    if (!(co_await stream.send(std::move(message), {.stop = stop})).ok()) co_return;
  }
  stream.finish();
}

io::Task<void> serve_stream(io::Loop& loop, Caller& target, const Row& at, const Message& request, CallContext context,
                            rpc::Channel& channel) {
  const io::Deadline until = context.deadline;
  auto stream = co_await target.open(at.method, request, std::move(context));
  if (!stream.ok()) {
    (void)co_await channel.send(encode(stream.error()), until);
    co_return;
  }
  if (!(co_await channel.send(std::string(1, kOpened), until)).ok()) co_return;
  io::Scope scope(loop);
  scope.spawn(pump_in(channel, **stream, scope.token()));
  while (true) {
    auto piece = co_await (*stream)->receive(until);
    if (!piece.ok() && piece.error().code() != Code::kCancelled) {
      (void)co_await channel.send(encode(piece.error()), until);
    }
    if (!piece.ok() || !*piece) break;
    if (!(co_await channel.send(encode(Part::kContent, **piece), until)).ok()) break;
  }
  scope.request_stop();
  co_await scope.join();
}

// Null when the caller went before it had asked for something.
struct Asked {
  const Row* row = nullptr;
  std::shared_ptr<Message> request;
  CallContext context;
};

// A large request is thousands of small objects, which an arena keeps together and frees at once.
std::shared_ptr<Message> room_for_request(Method method, size_t bytes) {
  constexpr size_t kLarge = 1024, kBlock = 16 << 10;
  std::unique_ptr<Message> request = new_request(method);
  if (bytes < kLarge) return request;

  google::protobuf::ArenaOptions blocks;
  blocks.start_block_size = blocks.max_block_size = kBlock;
  const auto arena = std::make_shared<google::protobuf::Arena>(blocks);
  return {arena, request->New(arena.get())};
}

io::Task<Outcome<Asked>> read_request(io::Loop& loop, Peer peer, rpc::Channel& channel) {
  const io::Deadline soon = io::Deadline::in(loop, kFirstWords, channel.stop());
  Asked asked;
  asked.row = find_row(channel.name());
  schema::CallHead head;
  for (Message* part : {static_cast<Message*>(&head), static_cast<Message*>(nullptr)}) {
    auto bytes = co_await channel.receive(soon);
    if (!bytes.ok()) co_return Error(bytes.error());
    if (!*bytes) co_return bad_request("the request ended early");
    if (part == nullptr) {
      if (asked.row == nullptr)
        co_return Failure(501, Code::kUnsupported, std::format("unknown method {}", channel.name()));
      // Here, not only where it is answered: an agent that passes a call on does so in its own role.
      if (asked.row->place == Place::kHere || peer.role < asked.row->certificate) co_return permission_denied();
      asked.request = room_for_request(asked.row->method, (*bytes)->size());
      part = asked.request.get();
    }
    if (!part->ParseFromString(**bytes)) co_return bad_request(std::format("{} does not decode", part->GetTypeName()));
  }
  if (stays_here(*asked.row, *asked.request)) co_return permission_denied();
  // Nodes see the digests of those who ask them: from a node, one proves nothing.
  if (peer.role != CertificateRole::kServer) head.clear_token_digest();
  if (peer.role != CertificateRole::kServer) head.clear_recorded();
  asked.context = {.home = &loop,
                   .token = Secret(head.token()),
                   .peer = std::move(peer),
                   .deadline = {.stop = channel.stop()},
                   .hops = std::clamp(head.hops(), 1U, kMostHopsTold),
                   .token_digest = head.token_digest(),
                   .origin = head.origin(),
                   .recorded = head.recorded()};
  if (head.timeout_ns() > 0) asked.context.deadline.at = loop.now() + Duration(head.timeout_ns());
  co_return asked;
}

}  // namespace

io::Task<void> serve_call(io::Loop& loop, Caller& target, Peer peer, std::unique_ptr<rpc::Channel> channel) {
  auto asked = co_await read_request(loop, std::move(peer), *channel);
  const io::Deadline brief = io::Deadline::in(loop, kFirstWords, channel->stop());
  if (!asked.ok()) {
    (void)co_await channel->send(encode(asked.error()), brief);
  } else if (asked->row->kind == Kind::kStream) {
    co_await serve_stream(loop, target, *asked->row, *asked->request, std::move(asked->context), *channel);
  } else {
    auto reply = co_await target.call(asked->row->method, *asked->request, std::move(asked->context));
    std::string answer = reply.ok() ? encode(Part::kContent, **reply) : encode(reply.error());
    Result<> sent = co_await channel->send(std::move(answer), {.stop = channel->stop()});
    if (!sent.ok() && sent.error().code() == Code::kExhausted) {
      (void)co_await channel->send(
          encode(too_large("the answer is too large to pass on: ask for less at once (per_page)")), brief);
    }
  }
  channel->finish();
}

}  // namespace steppe::endpoint
