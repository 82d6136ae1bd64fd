#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "agent/http/websocket.h"
#include "agent/lib/http_message/message.h"
#include "init/io/stream.h"

namespace steppe::http {

// Where requests go: "http://127.0.0.1:4646" or "unix:///run/steppe.sock". Host names are resolved
// by the caller.
struct Target {
  std::vector<io::Address> addresses;  // at least one, tried in turn
  std::string host;  // value of the Host header
  // Makes the connection a secure one (https); empty: as it is.
  std::function<io::Task<Result<std::unique_ptr<io::Stream>>>(std::unique_ptr<io::Stream>, io::Deadline)> secure = {};
  // If set, it opens the connection, and `addresses` is not used.
  std::function<io::Task<Result<std::unique_ptr<io::Stream>>>(io::Deadline)> connect = {};
};

// Gives the body in pieces as they arrive; an error ends the exchange.
using BodySink = std::function<io::Task<Result<>>(std::string_view piece)>;

// The next piece of a body that is sent; empty at its end.
using BodySource = std::function<io::Task<Result<std::string>>()>;

// One HTTP/1.1 request at a time, by default on a connection of its own. Not for servers' hot paths.
class Client {
 public:
  Client(const Clock& clock, io::Network& network, Rng& rng, Target target, MessageLimits limits = {})
      : clock_(clock), network_(network), rng_(rng), target_(std::move(target)), limits_(limits) {}

  // `request.path` and `request.query` as on the wire. Any status is a success.
  io::Task<Result<Response>> call(Request request, io::Deadline deadline);
  io::Task<Result<std::unique_ptr<io::Stream>>> connect(io::Deadline deadline);
  // As call(), on a connection that the caller keeps. After an error it is useless.
  io::Task<Result<Response>> call_on(io::Stream& connection, Request request, io::Deadline deadline);
  // Whether the peer has left the connection open after the last response.
  bool keeps_connection() const { return keeps_connection_; }
  // As call(), but a body of status 200 goes to `sink`; other bodies are returned.
  io::Task<Result<Response>> stream(Request request, BodySink sink, io::Deadline deadline);
  // As call(), with a body of `size` bytes from `source`.
  io::Task<Result<Response>> upload(Request request, uint64_t size, BodySource source, io::Deadline deadline);
  // A refusal comes back as kInvalid with the answer's body as its text.
  io::Task<Result<std::unique_ptr<WebSocket>>> websocket(Request request, io::Deadline deadline);

 private:
  io::Task<Result<std::unique_ptr<io::Stream>>> send(const Request& request, uint64_t body_size, io::Deadline deadline);
  io::Task<Result<Response>> receive(io::Stream& connection, bool head_only, BodySink sink, io::Deadline deadline);

  const Clock& clock_;
  io::Network& network_;
  Rng& rng_;
  const Target target_;
  const MessageLimits limits_;
  bool keeps_connection_ = false;
};

}  // namespace steppe::http
