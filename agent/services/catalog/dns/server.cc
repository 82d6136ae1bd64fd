#include "agent/services/catalog/dns/server.h"

#include <algorithm>

namespace steppe::dns {
namespace {

constexpr size_t kMostWaiting = 512, kMostStreams = 128;
constexpr Duration kUpstreamLimit = std::chrono::seconds(2), kStreamIdle = std::chrono::seconds(10);
constexpr Duration kAfterError = std::chrono::milliseconds(10), kTablePatience = std::chrono::seconds(2);
constexpr int kBetweenYields = 64;

std::string refusal(const Query& query, Status status) { return Reply(query, status, kPlainDatagram).finish(); }

Status status_in_reply(std::string_view reply) { return static_cast<Status>(u16_at(reply, 2) & 0xf); }

// The C library, too, asks the next server after these. The reply has a whole header.
bool is_failure(std::string_view reply) {
  const auto status = status_in_reply(reply);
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

size_t limit_of(const Query& query, bool stream) {
  return stream ? kLargestMessage : std::max(query.datagram, kPlainDatagram);
}

}  // namespace

Server::Server(io::Loop& loop, io::Network& network, Rng& rng, Sources& sources, std::unique_ptr<io::Listener> listener,
               std::unique_ptr<io::DatagramSocket> datagrams)
    : loop_(loop),
      network_(network),
      rng_(rng),
      sources_(sources),
      listener_(std::move(listener)),
      socket_(std::move(datagrams)),
      own_ip_(listener_->local().ip == kHostNetworkAddress ? "127.0.0.1" : listener_->local().ip) {}

Zone Server::zone_for(const std::string& from) const {
  const bool local = from == own_ip_ || is_local(sources_.settings.task_subnets, from);
  return {sources_.table, own_ip_, sources_.settings.http_port, from, local};
}

std::string Server::answer_from_table(const Query& query, const std::string& from, bool stream, OutsideHosts& hosts) {
  return answer(zone_for(from), query, limit_of(query, stream), order_, hosts);
}

std::optional<std::string> Server::answer_at_once(std::string_view packet, const std::string& from, bool stream) {
  const std::optional<Query> query = Query::parse(packet);
  const bool local = is_local(sources_.settings.task_subnets, from);
  if (!query || (!local && is_local(sources_.settings.task_subnets, own_ip_))) return "";
  if (query->status != Status::kOk) return refusal(*query, query->status);

  std::string of_peer = local ? answer_peer(zone_for(from), *query, limit_of(*query, stream), order_) : "";
  if (!of_peer.empty()) return of_peer;

  if (!is_in_zone(*query)) {
    std::string reply = answer_reverse(sources_.table, *query, limit_of(*query, stream));
    if (!reply.empty()) return reply;
    if (local && is_asker_internal(zone_for(from))) return refusal(*query, Status::kFailure);
    return local ? std::nullopt : std::optional(refusal(*query, Status::kRefused));
  }
  if (sources_.demand != nullptr && !sources_.demand->use(topic_of(*query))) return std::nullopt;
  if (!sources_.has_table.is_set()) return std::nullopt;

  OutsideHosts hosts;
  std::string reply = answer_from_table(*query, from, stream, hosts);
  return hosts.empty() ? std::optional(std::move(reply)) : std::nullopt;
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
  upstream.ip.resize(std::min(upstream.ip.size(), upstream.ip.find('%')));  // A sender's address has no zone.
  for (std::string reply(kLargestDatagram, '\0');;) {
    STEPPE_CO_TRY(const auto got, co_await socket->receive(std::as_writable_bytes(std::span(reply)), deadline));
    if (got.from == upstream && fits({reply.data(), got.size}))
      co_return packet.substr(0, 2) + reply.substr(2, got.size - 2);
  }
}

std::vector<std::string> Server::upstreams_of_host() const {
  std::vector<std::string> upstreams = sources_.settings.upstreams;
  // Without the redirect, the host's server on this bridge would have got the query.
  if (std::ranges::contains(sources_.settings.bridge_servers, own_ip_)) upstreams.insert(upstreams.begin(), own_ip_);
  return upstreams;
}

io::Task<std::string> Server::forward(std::vector<std::string> upstreams, const std::string& packet, bool stream) {
  for (const std::string& ip : upstreams) {
    const io::Address upstream{.ip = ip, .port = kDnsPort};
    Result<std::string> reply = co_await ask(upstream, packet, stream);
    if (reply.ok() && !is_failure(*reply)) co_return *std::move(reply);
  }
  co_return "";
}

io::Task<void> Server::look_up(const std::string& host, Type type, std::vector<std::string>& addresses) {
  const std::string packet = make_query(host, type);
  const std::string reply = co_await forward(upstreams_of_host(), packet, false);
  std::ranges::move(addresses_in(reply), std::back_inserter(addresses));
}

io::Task<std::string> Server::answer_later(std::string packet, std::string from, bool stream) {
  const Query query = Query::parse(packet).value_or(Query());
  if (!is_in_zone(query)) {
    std::vector<std::string> upstreams = upstreams_of_asker(zone_for(from));
    if (upstreams.empty()) upstreams = upstreams_of_host();
    const std::string reply = co_await forward(std::move(upstreams), packet, stream);
    co_return reply.empty() ? refusal(query, Status::kFailure) : reply;
  }

  const Result<> known = co_await sources_.has_table.wait(io::Deadline::in(loop_, kTablePatience, scope_.token()));
  if (!known.ok()) co_return refusal(query, Status::kFailure);

  bool complete = true;
  if (sources_.demand != nullptr) complete = co_await sources_.demand->wait_for(topic_of(query), scope_.token());

  // A name that could not be fetched may well exist.
  OutsideHosts hosts;
  const std::string draft = answer_from_table(query, from, stream, hosts);
  if (!complete && status_in_reply(draft) == Status::kNoSuchName) co_return refusal(query, Status::kFailure);

  io::Scope lookups(loop_);
  for (auto& [host, addresses] : hosts) {
    if (query.type != Type::kAaaa) lookups.spawn(look_up(host, Type::kA, addresses));
    if (query.type != Type::kA) lookups.spawn(look_up(host, Type::kAaaa, addresses));
  }
  co_await lookups.join();
  co_return answer_from_table(query, from, stream, hosts);
}

io::Task<void> Server::reply_later(std::string packet, io::Address to) {
  const std::string reply = co_await answer_later(std::move(packet), to.ip, false);
  const auto turn = co_await sending_.take();
  (void)co_await socket_->send(as_bytes(reply), to, {.stop = scope_.token()});
  --waiting_;
}

io::Task<void> Server::serve_datagrams() {
  std::string buffer(kLargestDatagram, '\0');
  const io::Deadline deadline{.stop = intake_.get_token()};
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
  // A connection that was accepted gets its first answer also while the server drains.
  for (std::stop_token stop = scope_.token(); !stop.stop_requested(); stop = intake_.get_token()) {
    const auto packet = co_await read_message(*stream, io::Deadline::in(loop_, kStreamIdle, stop));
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
  while (!intake_.stop_requested()) {
    auto stream = co_await listener_->accept({.stop = intake_.get_token()});
    if (!stream.ok()) (void)co_await io::sleep_for(loop_, kAfterError, intake_.get_token());
    if (!stream.ok() || streams_ == kMostStreams) continue;
    ++streams_;
    scope_.spawn(serve_stream(*std::move(stream)));
  }
}

io::Task<void> Server::run(std::stop_token drain, std::stop_token abort) {
  const std::stop_callback on_drain(drain, [this] { intake_.request_stop(); });
  const std::stop_callback on_abort(abort, [this] {
    intake_.request_stop();
    scope_.request_stop();
  });

  scope_.spawn(serve_datagrams());
  scope_.spawn(serve_streams());
  co_await scope_.join();
}

}  // namespace steppe::dns
