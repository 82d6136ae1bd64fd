#include "agent/logs/forward/sender.h"

#include <array>
#include <format>

#include "agent/http/client.h"
#include "agent/http/server.h"
#include "agent/logs/source.h"
#include "init/base/text.h"
#include "init/io/path_file.h"
#include "init/io/posix_sockets.h"
#include "init/io/resolve.h"

namespace steppe::logs {
namespace {

constexpr size_t kDatagramsAtOnce = 32, kLongestRefusal = 200;
constexpr Duration kMoment = std::chrono::milliseconds(1), kLongestAckPoll = std::chrono::milliseconds(100);
constexpr Duration kSendLimit = std::chrono::seconds(30);
// Syslog's lines are acknowledged in pieces, each of which a slow link carries within kSendLimit.
constexpr size_t kSyslogPiece = 256 << 10, kEdgeSyslogPiece = 32 << 10;
// Load balancers commonly close a connection after 60 idle seconds, and Loki after 120.
constexpr Duration kLongestIdleTime = std::chrono::seconds(55), kKeptAliveFor = std::chrono::minutes(10);

}  // namespace

io::Task<Result<Refusal>> Sender::deliver(const std::vector<LineGroup>& groups, std::stop_token stop) {
  if (receiver_.address.is_loki()) return push(groups, std::move(stop));

  std::vector<std::string> messages = syslog_messages(receiver_, context_.node_name, groups);
  if (receiver_.address.scheme == "udp") return send_datagrams(std::move(messages), in_time(std::move(stop)));
  return send_frames(std::move(messages), std::move(stop));
}

Url Sender::url() const { return {receiver_.address.scheme, receiver_.address.host, receiver_.address.port}; }

client::Dialler Sender::dialler() const {
  return {context_.loop, context_.network, context_.catalog,
          receiver_.address.is_loki() ? client::proxies_of_environment() : client::Proxies()};
}

io::Deadline Sender::in_time(std::stop_token stop) const {
  return io::Deadline::in(context_.loop, kSendLimit, std::move(stop));
}

io::Task<Result<tls::ClientTls>> Sender::tls_settings() {
  tls::ClientTls settings;
  if (receiver_.ca_file.empty()) co_return settings;

  const auto read = [this] { return io::read_path(receiver_.ca_file, Bytes::mib(1)); };
  STEPPE_CO_TRY(settings.authority, co_await io::run_blocking(context_.loop, read));
  co_return settings;
}

io::Task<Result<std::vector<io::Address>>> Sender::resolve(io::Deadline deadline) {
  const Address& to = receiver_.address;
  return resolver::resolve(context_.loop, to.host, to.port, std::move(deadline), {context_.catalog});
}

io::Task<Result<>> Sender::connect(io::Deadline deadline) {
  STEPPE_CO_TRY(tls::ClientTls trust, co_await tls_settings());
  const client::Dialler way = dialler();
  STEPPE_CO_TRY(const client::Dialler::Route route, co_await way.route(url(), std::move(trust), deadline));
  STEPPE_CO_TRY(std::unique_ptr<io::Stream> stream,
                co_await io::connect_any(context_.loop, context_.network, route.addresses, deadline));
  if (context_.edge) io::stop_keepalive(*stream);

  socket_ = stream.get();
  if (route.handshake) {
    STEPPE_CO_TRY(stream, co_await route.handshake(std::move(stream), deadline));
  }
  connection_ = std::move(stream);
  co_return Result<>();
}

// The first write to a closed connection succeeds, so only a read shows the close. Loki says nothing unasked.
io::Task<bool> Sender::stays_open(Duration time, std::stop_token stop) {
  std::array<std::byte, 256> unused;
  const Result<size_t> read =
      co_await connection_->read(unused, io::Deadline::in(context_.loop, time, std::move(stop)));
  co_return read.ok() ? *read > 0 && !receiver_.address.is_loki() : read.error().code() == Code::kTimeout;
}

io::Task<void> Sender::drop_if_closed() {
  if (!connection_) co_return;

  const bool open = co_await stays_open(kMoment, {});
  if (!open) connection_.reset();
}

// ---- Loki ----

// Requires a connection, and drops it unless it can carry another request.
io::Task<Result<http::Response>> Sender::exchange(http::Request request, io::Deadline deadline) {
  const Url to = url();
  dialler().address(to, request);
  http::Client client(context_.loop, context_.network, context_.rng,
                      {.host = io::Address{.ip = to.host, .port = to.port}.text()});
  Result<http::Response> response = co_await client.call_on(*connection_, std::move(request), std::move(deadline));

  const std::string* wish = response.ok() ? http::find_header(response->headers, "Connection") : nullptr;
  if (!response.ok() || (wish != nullptr && lower(*wish).contains("close"))) connection_.reset();
  last_request_ = context_.loop.now();
  co_return response;
}

// A kept connection may have died without a word. That says nothing about the receiver, so a new one is tried at once.
io::Task<Result<http::Response>> Sender::call(http::Request request, std::stop_token stop) {
  co_await drop_if_closed();
  if (connection_) {
    Result<http::Response> response = co_await exchange(request, in_time(stop));
    if (response.ok() || stop.stop_requested()) co_return response;
  }

  const io::Deadline deadline = in_time(stop);
  STEPPE_CO_TRY_VOID(co_await connect(deadline));
  co_return co_await exchange(std::move(request), deadline);
}

io::Task<void> Sender::keep_alive(std::stop_token stop) {
  const MonoTime now = context_.loop.now();
  if (!context_.edge || !receiver_.address.is_loki() || now - last_request_ < kLongestIdleTime) co_return;

  if (now - last_push_ > kKeptAliveFor) connection_.reset();
  co_await drop_if_closed();
  // Any status serves.
  if (connection_) (void)co_await exchange({.method = "HEAD", .path = "/ready"}, in_time(std::move(stop)));
}

io::Task<Result<Refusal>> Sender::push(const std::vector<LineGroup>& groups, std::stop_token stop) {
  const Address& to = receiver_.address;
  if (receiver_.tenant.find_first_of(std::string_view("\r\n\0", 3)) != std::string::npos)
    co_return Error(Code::kInvalid, "the tenant has a line break");

  http::Request request{.method = "POST", .path = to.path, .body = loki_push(receiver_, context_.node_name, groups)};
  request.headers.emplace_back("Content-Type", "application/json");
  if (context_.edge) {
    request.body = http::gzip(request.body);
    request.headers.emplace_back("Content-Encoding", "gzip");
  }
  if (!receiver_.tenant.empty()) request.headers.emplace_back("X-Scope-OrgID", receiver_.tenant);
  if (!to.credentials.empty()) request.headers.emplace_back("Authorization", to.credentials.reveal());

  STEPPE_CO_TRY(const http::Response response, co_await call(std::move(request), stop));
  last_push_ = context_.loop.now();

  if (response.status / 100 == 2) co_return Refusal();
  if (response.status == 413 && line_count(groups) > 1) co_return co_await push_halves(groups, stop);
  if (response.status == 400 || response.status == 413 || response.status == 422)
    co_return read_loki_refusal(response.status, response.body, groups);

  const std::string reason = plain_text(trim(response.body).substr(0, kLongestRefusal));
  co_return Error(Code::kUnavailable, std::format("it answered {}: {}", response.status, reason));
}

// If the second half fails, the first is sent again with it. Loki drops lines that it already has.
io::Task<Result<Refusal>> Sender::push_halves(const std::vector<LineGroup>& groups, std::stop_token stop) {
  std::array<std::vector<LineGroup>, 2> halves;
  auto room = static_cast<ptrdiff_t>(line_count(groups) / 2);
  for (const LineGroup& group : groups) {
    const auto cut = group.lines.begin() + std::min(room, std::ssize(group.lines));
    room -= cut - group.lines.begin();
    if (cut != group.lines.begin()) halves[0].push_back({group.program, group.labels, {group.lines.begin(), cut}});
    if (cut != group.lines.end()) halves[1].push_back({group.program, group.labels, {cut, group.lines.end()}});
  }

  Refusal both;
  for (const std::vector<LineGroup>& half : halves) {
    STEPPE_CO_TRY(const Refusal refusal, co_await push(half, stop));
    if (refusal.lines > 0) both = {both.lines + refusal.lines, refusal.reason};
  }
  co_return both;
}

// ---- Syslog ----

// Syslog has no acknowledgements of its own, and no event tells of TCP's.
io::Task<Result<>> Sender::write_acknowledged(const std::string& bytes, io::Deadline deadline) {
  STEPPE_CO_TRY_VOID(co_await connection_->write(as_bytes(bytes), deadline));

  bool open = true;
  for (Duration pause = kMoment;; pause = std::min(2 * pause, kLongestAckPoll)) {
    STEPPE_CO_TRY(const size_t waiting, io::unacknowledged_bytes(*socket_));
    if (waiting == 0) co_return Result<>();
    if (!open) co_return Error(Code::kIo, "the connection ended before the lines were acknowledged");
    if (context_.loop.now() >= deadline.at)
      co_return Error(Code::kTimeout, std::format("it has not acknowledged lines for {}", format_duration(kSendLimit)));

    open = co_await stays_open(pause, deadline.stop);
  }
}

// Each message follows its length (RFC 6587, 3.4.1).
io::Task<Result<Refusal>> Sender::send_frames(std::vector<std::string> messages, std::stop_token stop) {
  co_await drop_if_closed();
  if (!connection_) STEPPE_CO_TRY_VOID(co_await connect(in_time(stop)));

  while (acknowledged_ < messages.size()) {
    std::string frames;
    size_t end = acknowledged_;
    for (; end < messages.size() && frames.size() < (context_.edge ? kEdgeSyslogPiece : kSyslogPiece); ++end)
      frames += std::format("{} {}", messages[end].size(), messages[end]);

    const Result<> written = co_await write_acknowledged(frames, in_time(stop));
    if (!written.ok()) {
      connection_.reset();
      co_return written.error();
    }
    acknowledged_ = end;
  }

  acknowledged_ = 0;
  co_return Refusal();
}

io::Task<Result<Refusal>> Sender::send_datagrams(std::vector<std::string> messages, io::Deadline deadline) {
  STEPPE_CO_TRY(const std::vector<io::Address> addresses, co_await resolve(deadline));
  const io::Address& to = addresses.front();
  STEPPE_CO_TRY(const auto udp, context_.network.bind_datagram({.ip = to.ip.contains(':') ? "::" : "0.0.0.0"}));

  size_t sent = 0;
  for (const std::string_view message : messages) {
    STEPPE_CO_TRY_VOID(co_await udp->send(as_bytes(message), to, deadline));
    // A burst would overflow the receiver's socket.
    if (++sent % kDatagramsAtOnce == 0)
      STEPPE_CO_TRY_VOID(co_await io::sleep_for(context_.loop, kMoment, deadline.stop));
  }
  co_return Refusal();
}

}  // namespace steppe::logs
