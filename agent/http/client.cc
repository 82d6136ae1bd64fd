#include "agent/http/client.h"

#include <format>

#include "agent/lib/http_message/parser.h"
#include "init/base/assert.h"
#include "init/base/bytes.h"
#include "init/io/resolve.h"

namespace steppe::http {

namespace {
constexpr size_t kReadSize = 32 << 10;
constexpr size_t kFirstReadSize = 1000;  // enough for a health check, of which many wait at once

Result<std::string> request_bytes(const Request& request, const std::string& host, uint64_t body_size) {
  for (const auto& [key, value] : request.headers) {
    if (value.find_first_of("\r\n") != std::string::npos)
      return {Code::kInvalid, std::format("the value of the header {} has a line break", key)};
  }

  const std::string query = request.query.text();
  std::string head = std::format("{} {}{}{} HTTP/1.1\r\nHost: {}\r\n", request.method, request.path, query.empty() ? "" : "?", query, host);
  for (const auto& [key, value] : request.headers) head.append(key).append(": ").append(value).append("\r\n");
  if (body_size != 0 || request.method == "PUT" || request.method == "POST") {
    head.append(std::format("Content-Length: {}\r\n", body_size));
  }
  head.append("\r\n").append(request.body);
  return head;
}
}

io::Task<Result<std::unique_ptr<io::Stream>>> Client::connect(io::Deadline deadline) {
  auto connecting =
      target_.connect ? target_.connect(deadline) : io::connect_any(clock_, network_, target_.addresses, deadline);
  STEPPE_CO_TRY(std::unique_ptr<io::Stream> stream, co_await std::move(connecting));
  if (target_.secure) {
    STEPPE_CO_TRY(stream, co_await target_.secure(std::move(stream), deadline));
  }
  co_return stream;
}

io::Task<Result<std::unique_ptr<io::Stream>>> Client::send(const Request& request, uint64_t body_size, io::Deadline deadline) {
  STEPPE_CO_TRY(std::unique_ptr<io::Stream> stream, co_await connect(deadline));
  STEPPE_CO_TRY(const std::string head, request_bytes(request, target_.host, body_size));
  STEPPE_CO_TRY_VOID(co_await stream->write(as_bytes(head), deadline));
  co_return stream;
}

io::Task<Result<Response>> Client::call(Request request, io::Deadline deadline) {
  return stream(std::move(request), {}, std::move(deadline));
}

io::Task<Result<Response>> Client::call_on(io::Stream& connection, Request request, io::Deadline deadline) {
  STEPPE_CO_TRY(const std::string bytes, request_bytes(request, target_.host, request.body.size()));
  STEPPE_CO_TRY_VOID(co_await connection.write(as_bytes(bytes), deadline));
  co_return co_await receive(connection, request.method == "HEAD", {}, deadline);
}

io::Task<Result<Response>> Client::stream(Request request, BodySink sink, io::Deadline deadline) {
  request.headers.emplace_back("Connection", "close");
  STEPPE_CO_TRY(const std::unique_ptr<io::Stream> connection, co_await send(request, request.body.size(), deadline));
  co_return co_await receive(*connection, request.method == "HEAD", std::move(sink), deadline);
}

io::Task<Result<Response>> Client::upload(Request request, uint64_t size, BodySource source, io::Deadline deadline) {
  request.headers.emplace_back("Connection", "close");
  STEPPE_CO_TRY(const std::unique_ptr<io::Stream> connection, co_await send(request, size, deadline));
  Result<> sent;
  while (sent.ok()) {
    STEPPE_CO_TRY(const std::string piece, co_await source());
    if (piece.empty()) break;
    sent = co_await connection->write(as_bytes(piece), deadline);
  }
  // A server that has seen enough says why, and reads no further.
  Result<Response> response = co_await receive(*connection, false, {}, deadline);
  if (!response.ok() && !sent.ok()) co_return std::move(sent).error();
  co_return response;
}

io::Task<Result<Response>> Client::receive(io::Stream& connection, bool head_only, BodySink sink, io::Deadline deadline) {
  ResponseParser parser(limits_, head_only);
  Response response;
  std::string bytes(kFirstReadSize, '\0');
  std::string pending;
  while (!parser.done()) {
    STEPPE_CO_TRY(const size_t count, co_await connection.read(std::as_writable_bytes(std::span(bytes)), deadline));
    if (count == 0) {
      STEPPE_CO_TRY_VOID(parser.feed_end());
      break;
    }
    pending.append(bytes, 0, count);
    if (count == bytes.size()) bytes.resize(kReadSize);
    STEPPE_CO_TRY(const size_t used, parser.feed(pending));
    pending.erase(0, used);
    if (parser.header_done() && parser.status() == 200 && sink) {
      const std::string piece = parser.take_body();
      if (!piece.empty()) STEPPE_CO_TRY_VOID(co_await sink(piece));
    }
  }
  if (!parser.header_done()) co_return Error(Code::kIo, "connection closed before an answer");
  keeps_connection_ = parser.keep_alive() && pending.empty();
  response.status = parser.status();
  response.headers = parser.headers();
  response.body = parser.take_body();
  if (response.status == 200 && sink && !response.body.empty()) {
    STEPPE_CO_TRY_VOID(co_await sink(response.body));
    response.body.clear();
  }
  co_return response;
}

io::Task<Result<std::unique_ptr<WebSocket>>> Client::websocket(Request request, io::Deadline deadline) {
  std::string nonce(16, '\0');
  rng_.fill(std::as_writable_bytes(std::span(nonce)));
  const std::string key = base64(as_bytes(nonce));
  request.headers.insert(request.headers.end(), {{"Connection", "Upgrade"}, {"Upgrade", "websocket"}, {"Sec-WebSocket-Version", "13"}, {"Sec-WebSocket-Key", key}});
  STEPPE_CO_TRY(std::unique_ptr<io::Stream> connection, co_await send(request, request.body.size(), deadline));
  ResponseParser parser(limits_, false);
  std::string bytes(kReadSize, '\0');
  std::string pending;
  while (!parser.header_done()) {
    STEPPE_CO_TRY(const size_t count, co_await connection->read(std::as_writable_bytes(std::span(bytes)), deadline));
    if (count == 0) co_return Error(Code::kIo, "connection closed before an answer");
    pending.append(bytes, 0, count);
    // Only up to the end of the header: what follows an upgrade is not HTTP.
    const size_t end = pending.find("\r\n\r\n");
    const std::string_view header = end == std::string::npos ? std::string_view() : std::string_view(pending).substr(0, end + 4);
    if (header.empty() && pending.size() > limits_.header_bytes) co_return Error(Code::kExhausted, "response header too large");
    if (!header.empty()) {
      STEPPE_CO_TRY(const size_t used, parser.feed(header));
      STEPPE_ASSERT(used == header.size());
      pending.erase(0, end + 4);
    }
  }
  if (parser.status() == 101) {
    const Headers headers = parser.headers();
    const std::string* accept = find_header(headers, "Sec-WebSocket-Accept");
    if (!accept || *accept != websocket_accept_key(key)) co_return Error(Code::kInvalid, "WebSocket handshake answered with a wrong key");
    co_return std::make_unique<WebSocket>(std::move(connection), WebSocket::Side::kClient, rng_, Bytes::mib(4), std::move(pending));
  }
  while (!parser.done()) {
    STEPPE_CO_TRY(const size_t used, parser.feed(pending));
    pending.erase(0, used);
    if (parser.done()) break;
    STEPPE_CO_TRY(const size_t count, co_await connection->read(std::as_writable_bytes(std::span(bytes)), deadline));
    if (count == 0) break;
    pending.append(bytes, 0, count);
  }
  co_return Error(Code::kInvalid, std::format("Unexpected response code: {} ({})", parser.status(), parser.take_body()));
}

}  // namespace steppe::http
