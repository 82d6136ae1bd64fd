#include "agent/logs/forward/sender.h"

#include <array>
#include <format>

#include "agent/fetch/dialler.h"
#include "agent/logs/source.h"
#include "agent/services/providers/http_peer.h"
#include "init/base/text.h"
#include "init/io/path_file.h"

namespace steppe::logs {
namespace {

constexpr size_t kDatagramsAtOnce = 32, kLongestRefusal = 200;
constexpr Duration kMoment = std::chrono::milliseconds(1);

}  // namespace

io::Task<Result<Refusal>> Sender::deliver(const std::vector<LineGroup>& groups, io::Deadline deadline) {
  if (receiver_.address.is_loki()) return push(groups, std::move(deadline));

  std::vector<std::string> messages = syslog_messages(receiver_, context_.node_name, groups);
  if (receiver_.address.scheme == "udp") return send_datagrams(std::move(messages), std::move(deadline));
  return send_frames(std::move(messages), std::move(deadline));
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

io::Task<Result<Refusal>> Sender::push(const std::vector<LineGroup>& groups, io::Deadline deadline) {
  const Address& to = receiver_.address;
  http::Request request{.method = "POST", .path = to.path, .body = loki_push(receiver_, context_.node_name, groups)};
  request.headers.emplace_back("Content-Type", "application/json");
  if (!receiver_.tenant.empty()) request.headers.emplace_back("X-Scope-OrgID", receiver_.tenant);
  if (!to.credentials.empty()) {
    const std::string pair = http::percent_decode(to.credentials.reveal(), false).value_or(to.credentials.reveal());
    request.headers.emplace_back("Authorization", "Basic " + base64(as_bytes(pair)));
  }

  STEPPE_CO_TRY(tls::ClientTls tls, co_await tls_settings());
  providers::HttpPeer peer(context_.loop, context_.network, context_.rng,
                           {to.origin(), std::move(tls), {}, context_.catalog});
  STEPPE_CO_TRY(const http::Response response, co_await peer.call(std::move(request), deadline));

  if (response.status / 100 == 2) co_return Refusal();
  if (response.status == 413 && line_count(groups) > 1) co_return co_await push_halves(groups, deadline);
  if (response.status == 400 || response.status == 413 || response.status == 422)
    co_return read_loki_refusal(response.status, response.body, groups);

  const std::string reason = plain_text(trim(response.body).substr(0, kLongestRefusal));
  co_return Error(Code::kUnavailable, std::format("it answered {}: {}", response.status, reason));
}

// If the second half fails, the first is sent again with it. Loki drops lines that it already has.
io::Task<Result<Refusal>> Sender::push_halves(const std::vector<LineGroup>& groups, io::Deadline deadline) {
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
    STEPPE_CO_TRY(const Refusal refusal, co_await push(half, deadline));
    if (refusal.lines > 0) both = {both.lines + refusal.lines, refusal.reason};
  }
  co_return both;
}

io::Task<Result<>> Sender::ensure_connected(io::Deadline deadline) {
  // Syslog has no acknowledgements, and the first write to a closed connection succeeds. Only a read shows the close.
  if (connection_) {
    std::array<std::byte, 256> unused;
    const Result<size_t> read = co_await connection_->read(unused, io::Deadline::in(context_.loop, kMoment));
    if (read.ok() ? *read > 0 : read.error().code() == Code::kTimeout) co_return Result<>();
    connection_.reset();
  }

  const client::Url url{receiver_.address.scheme, receiver_.address.host, receiver_.address.port};
  const client::Dialler dialler(context_.loop, context_.network, context_.catalog, {});
  tls::ClientTls trust;
  if (url.scheme == "tcp+tls") {
    STEPPE_CO_TRY(trust, co_await tls_settings());
  }
  STEPPE_CO_TRY(connection_, co_await dialler.connect(url, std::move(trust), deadline));
  co_return Result<>();
}

// Each message follows its length (RFC 6587, 3.4.1).
io::Task<Result<Refusal>> Sender::send_frames(std::vector<std::string> messages, io::Deadline deadline) {
  STEPPE_CO_TRY_VOID(co_await ensure_connected(deadline));

  std::string frames;
  for (const std::string& message : messages) frames += std::format("{} {}", message.size(), message);
  const Result<> written = co_await connection_->write(as_bytes(frames), deadline);
  if (written.ok()) co_return Refusal();

  connection_.reset();
  co_return written.error();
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
