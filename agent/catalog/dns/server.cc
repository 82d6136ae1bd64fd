#include "agent/catalog/dns/server.h"

namespace steppe::dns {
namespace {

constexpr size_t kMostWaiting = 512, kMostStreams = 128;
constexpr Duration kUpstreamLimit = std::chrono::seconds(2), kStreamIdle = std::chrono::seconds(10);
constexpr Duration kAfterError = std::chrono::milliseconds(10);
constexpr int kBetweenYields = 64;

std::string refusal(const Query& query, Status status) { return Reply(query, status, kPlainDatagram).finish(); }

// The C library, too, asks the next server after these. The reply has a whole header.
bool is_failure(std::string_view reply) {
  const auto status = static_cast<Status>(u16_at(reply, 2) & 0xf);
  return status == Status::kFailure || status == Status::kNotImplemented || status == Status::kRefused;
}

io::Task<Result<std::string>> read_message(io::Stream& stream, io::Deadline deadline) {
  std::string bytes(2, '\0');
  STEPPE_CO_TRY_VOID(co_await io::read_exactly(stream, std::as_writable_bytes(std::span(bytes)), deadline));
  bytes.resize(u16_at(bytes, 0));
  STEPPE_CO_TRY_VOID(co_await io::read_exactly(stream, std::as_writable_bytes(std::span(bytes)), deadline));
  co_return bytes;
}

io::Task<Result<>> write_message(io::Stream& stream, std::string message, io::Deadline deadline) {
  std::string bytes;
  append_u16(bytes, static_cast<uint16_t>(message.size()));
  bytes += message;
  co_return co_await stream.write(as_bytes(bytes), std::move(deadline));
}

}  // namespace

Result<std::unique_ptr<Server>> Server::open(io::Loop& loop, io::Network& network, Rng& rng, const io::Address& at,
                                             Sources sources) {
  auto server = std::unique_ptr<Server>(new Server(loop, network, rng, std::move(sources)));
  for (int tries = 0; !server->socket_; ++tries) {
    STEPPE_TRY(server->listener_, network.listen(at));
    auto socket = network.bind_datagram(server->listener_->local());
    if (!socket.ok() && (at.port != 0 || tries == 10)) return socket.error();
    if (socket.ok()) server->socket_ = *std::move(socket);
  }
  return server;
}

std::optional<std::string> Server::answer_at_once(std::string_view packet, const std::string& from, bool stream) {
  const std::optional<Query> query = Query::parse(packet);
  const bool local = sources_.is_local(from);
  if (!query || (!local && !sources_.answers_strangers)) return "";
  if (query->status != Status::kOk) return refusal(*query, query->status);
  if (!is_in_zone(*query)) return local ? std::nullopt : std::optional(refusal(*query, Status::kRefused));
  const catalog::Catalog* catalog = sources_.catalog();
  if (catalog == nullptr) return std::nullopt;
  const size_t limit = stream ? kLargestMessage : std::max(query->datagram, kPlainDatagram);
  return answer({*catalog, sources_.own_address, sources_.http_port}, *query, limit, order_);
}

// From a port of its own, and with an id that the asker has not chosen.
io::Task<Result<std::string>> Server::ask(io::Address upstream, const std::string& packet, bool stream) {
  const io::Deadline deadline = io::Deadline::in(loop_, kUpstreamLimit, scope_.token());
  std::string sent;
  append_u16(sent, static_cast<uint16_t>(rng_.next()));
  sent += packet.substr(2);
  const auto fits = [&](std::string_view reply) { return reply.size() >= 12 && reply.starts_with(sent.substr(0, 2)); };
  if (stream) {
    STEPPE_CO_TRY(const auto connection, co_await network_.connect(upstream, deadline));
    STEPPE_CO_TRY_VOID(co_await write_message(*connection, sent, deadline));
    STEPPE_CO_TRY(std::string reply, co_await read_message(*connection, deadline));
    if (!fits(reply)) co_return Error(Code::kCorrupt, "it answers another question");
    co_return reply.replace(0, 2, packet, 0, 2);
  }
  STEPPE_CO_TRY(const auto socket, network_.bind_datagram({.ip = upstream.ip.contains(':') ? "::" : "0.0.0.0"}));
  STEPPE_CO_TRY_VOID(co_await socket->send(as_bytes(sent), upstream, deadline));
  for (std::string reply(kLargestDatagram, '\0');;) {
    STEPPE_CO_TRY(const auto got, co_await socket->receive(std::as_writable_bytes(std::span(reply)), deadline));
    if (got.from == upstream && fits({reply.data(), got.size}))
      co_return packet.substr(0, 2) + reply.substr(2, got.size - 2);
  }
}

io::Task<std::string> Server::answer_later(std::string packet, std::string from, bool stream) {
  const Query query = Query::parse(packet).value_or(Query());
  if (is_in_zone(query)) {
    co_await sources_.wait_for_catalog(scope_.token());
    co_return answer_at_once(packet, from, stream).value_or(refusal(query, Status::kFailure));
  }
  for (const io::Address& upstream : sources_.upstreams()) {
    Result<std::string> reply = co_await ask(upstream, packet, stream);
    if (reply.ok() && !is_failure(*reply)) co_return *std::move(reply);
  }
  co_return refusal(query, Status::kFailure);
}

io::Task<void> Server::reply_later(std::string packet, io::Address to) {
  const std::string reply = co_await answer_later(std::move(packet), to.ip, false);
  const auto turn = co_await sending_.take();
  (void)co_await socket_->send(as_bytes(reply), to, {.stop = scope_.token()});
  --waiting_;
}

io::Task<void> Server::serve_datagrams() {
  std::string buffer(kLargestDatagram, '\0');
  const io::Deadline deadline{.stop = scope_.token()};
  for (int served = 1; !deadline.stop.stop_requested(); served = served % kBetweenYields + 1) {
    if (served == kBetweenYields) co_await io::yield(loop_);
    auto got = co_await socket_->receive(std::as_writable_bytes(std::span(buffer)), deadline);
    if (!got.ok()) continue;
    const std::string_view packet(buffer.data(), got->size);
    const std::optional<std::string> reply = answer_at_once(packet, got->from.ip, false);
    if (!reply && waiting_ < kMostWaiting) {
      ++waiting_;
      scope_.spawn(reply_later(std::string(packet), got->from));
    }
    if (!reply || reply->empty()) continue;
    const auto turn = co_await sending_.take();
    (void)co_await socket_->send(as_bytes(*reply), std::move(got->from), deadline);
  }
}

io::Task<void> Server::serve_stream(std::unique_ptr<io::Stream> stream) {
  for (;;) {
    const auto packet = co_await read_message(*stream, io::Deadline::in(loop_, kStreamIdle, scope_.token()));
    if (!packet.ok()) break;
    std::optional<std::string> reply = answer_at_once(*packet, stream->peer().ip, true);
    if (!reply) reply = co_await answer_later(*packet, stream->peer().ip, true);
    if (reply->empty()) break;
    const Result<> sent = co_await write_message(*stream, *reply, io::Deadline::in(loop_, kStreamIdle, scope_.token()));
    if (!sent.ok()) break;
    co_await io::yield(loop_);
  }
  --streams_;
}

io::Task<void> Server::serve_streams() {
  while (!scope_.token().stop_requested()) {
    auto stream = co_await listener_->accept({.stop = scope_.token()});
    if (!stream.ok()) (void)co_await io::sleep_for(loop_, kAfterError, scope_.token());
    if (!stream.ok() || streams_ == kMostStreams) continue;
    ++streams_;
    scope_.spawn(serve_stream(*std::move(stream)));
  }
}

io::Task<void> Server::run(std::stop_token stop) {
  const std::stop_callback relay(stop, [this] { scope_.request_stop(); });
  scope_.spawn(serve_datagrams());
  scope_.spawn(serve_streams());
  co_await scope_.join();
}

}  // namespace steppe::dns
