#include "agent/http/server.h"

#include <zlib.h>

#include <algorithm>
#include <format>

#include "agent/lib/http_message/parser.h"
#include "init/base/assert.h"
#include "init/base/text.h"

namespace steppe::http {

namespace {

constexpr size_t kFirstRead = 1000;  // holds most requests; what an idle connection costs
constexpr size_t kUsualHead = 400;  // of an answer
constexpr size_t kLaterReads = 16 << 10;
constexpr size_t kUpload = 16 << 10;  // a longer request counts against the share of its address
constexpr size_t kSendSlice = 120 << 10;  // of a long body; between two, other connections have their turn
constexpr size_t kWebSocketKey = 24;  // base64 of 16 bytes, RFC 6455


std::string_view host_without_port(std::string_view host) {
  if (host.starts_with('[')) return host.substr(0, host.find(']') + 1);
  const size_t colon = host.rfind(':');
  return host.substr(0, colon);
}

bool ip_literal(std::string_view host) {
  if (host.starts_with('[')) return true;
  return !host.empty() && host.find_first_not_of("0123456789.") == std::string_view::npos;
}

}  // namespace

bool host_allowed(std::string_view host, const std::vector<std::string>& names, OtherNames others) {
  std::string_view name = host_without_port(host);
  if (name.ends_with('.')) name.remove_suffix(1);
  const std::string wanted = lower(name);
  if (wanted.empty() || ip_literal(wanted) || wanted == "localhost" || wanted.ends_with(".localhost")) return true;
  if (std::ranges::any_of(names, [&](const std::string& allowed) { return equals_ignoring_case(wanted, allowed); })) return true;
  // As in certificates, "*." stands for one label.
  if (const size_t dot = wanted.find('.'); dot != std::string::npos && std::ranges::contains(names, "*" + wanted.substr(dot), lower)) return true;
  if (others == OtherNames::kNone) return false;
  // RFC 6762 and 8375, ICANN's resolutions on private use and on collisions, home routers, Consul.
  static constexpr std::string_view kPrivate[] = {".local", ".home.arpa", ".internal", ".home", ".corp", ".lan", ".consul"};
  return !wanted.contains('.') || std::ranges::any_of(kPrivate, [&](std::string_view domain) { return wanted.ends_with(domain); });
}

bool origin_allowed(std::string_view origin, std::string_view host) {
  if (origin.empty()) return true;
  const size_t scheme = origin.find("://");
  return scheme != std::string_view::npos && equals_ignoring_case(origin.substr(scheme + 3), host);
}

std::string gzip(std::string_view body) {
  z_stream stream{};
  static constexpr int kGzipWindow = 15 + 16;
  STEPPE_ASSERT(deflateInit2(&stream, Z_BEST_SPEED, Z_DEFLATED, kGzipWindow, 8, Z_DEFAULT_STRATEGY) == Z_OK);
  std::string out(deflateBound(&stream, body.size()), '\0');
  stream.next_in = reinterpret_cast<Bytef*>(const_cast<char*>(body.data()));
  stream.avail_in = static_cast<uInt>(body.size());
  stream.next_out = reinterpret_cast<Bytef*>(out.data());
  stream.avail_out = static_cast<uInt>(out.size());
  STEPPE_ASSERT(deflate(&stream, Z_FINISH) == Z_STREAM_END);
  out.resize(stream.total_out);
  deflateEnd(&stream);
  return out;
}

// One connection: reads a request, lets the handler answer, again.
class Server::Connection final : public ResponseWriter {
 public:
  Connection(Server& server, std::unique_ptr<io::Stream> stream) : server_(server), stream_(std::move(stream)) {}
  ~Connection() override { let_go(); }

  io::Task<void> run() {
    while (!stop().stop_requested()) {
      if (!co_await next_request()) co_return;
      co_await server_.handler_(request_, *this);
      if (!stream_) co_return;  // upgraded
      STEPPE_ASSERT(answered_);
      if (body_ && !body_->done()) {
        static_cast<void>(stream_->shutdown_write());
        co_await drain();
      }
      if (!keep_alive_ || !finished_) co_return;
    }
  }

  io::Task<Result<>> send(Response response) override {
    return send(std::make_shared<const SharedResponse>(SharedResponse::of(std::move(response))));
  }

  io::Task<Result<>> send(std::shared_ptr<const SharedResponse> response) override {
    STEPPE_ASSERT(!answered_);
    answered_ = true;
    size_t size = 0;
    for (const auto& part : response->body) size += part->size();
    std::string slice = start_line(response->status, response->headers);
    const bool bodiless = response->status == 204 || response->status == 304;
    if (!bodiless) slice.append("Content-Length: ").append(std::to_string(size)).append("\r\n");
    slice.append("\r\n");
    slice.reserve(std::min(slice.size() + size, kSendSlice));
    const io::Deadline until = write_deadline();
    const size_t parts = request_.method == "HEAD" || bodiless ? 0 : response->body.size();
    for (const auto& part : std::span(response->body).first(parts)) {
      for (std::string_view rest = *part; !rest.empty();) {
        if (slice.size() >= kSendSlice) {
          STEPPE_CO_TRY_VOID(co_await stream_->write(as_bytes(slice), until));
          slice.clear();
          co_await io::yield(server_.loop_);
        }
        const std::string_view fits = rest.substr(0, kSendSlice - slice.size());
        slice.append(fits);
        rest.remove_prefix(fits.size());
      }
    }
    Result<> sent = co_await stream_->write(as_bytes(slice), until);
    finished_ = sent.ok();
    co_return sent;
  }

  io::Task<Result<>> start(int status, Headers headers) override {
    STEPPE_ASSERT(!answered_);
    answered_ = true;
    if (request_.http_1_0) keep_alive_ = false;
    chunked_ = !request_.http_1_0 && find_header(headers, "Content-Length") == nullptr;
    std::string head = start_line(status, headers);
    head.append(chunked_ ? "Transfer-Encoding: chunked\r\n\r\n" : "\r\n");
    co_return co_await stream_->write(as_bytes(head), write_deadline());
  }

  io::Task<Result<>> write(std::string_view bytes) override {
    if (request_.method == "HEAD") co_return Error(Code::kCancelled, "only the head was asked for");
    if (bytes.empty()) co_return co_await ask_for_reader({.at = server_.loop_.now()});
    if (!chunked_) co_return co_await stream_->write(as_bytes(bytes), write_deadline());
    std::string chunk = std::format("{:x}\r\n", bytes.size());
    chunk.append(bytes).append("\r\n");
    co_return co_await stream_->write(as_bytes(chunk), write_deadline());
  }

  io::Task<bool> await_hang_up(std::stop_token stop) override {
    while (!stop.stop_requested()) {
      const Result<> there = co_await ask_for_reader({.stop = stop});
      if (!there.ok()) break;
    }
    co_return !stop.stop_requested();
  }

  io::Task<Result<>> finish() override {
    Result<> sent;
    if (request_.method != "HEAD" && chunked_) sent = co_await stream_->write(as_bytes("0\r\n\r\n"), write_deadline());
    finished_ = sent.ok();
    co_return sent;
  }

  io::Task<Result<std::unique_ptr<WebSocket>>> upgrade() override {
    const std::string* upgrade = find_header(request_.headers, "Upgrade");
    const std::string* key = find_header(request_.headers, "Sec-WebSocket-Key");
    const std::string* version = find_header(request_.headers, "Sec-WebSocket-Version");
    if (request_.method != "GET" || !upgrade || lower(*upgrade).find("websocket") == std::string::npos || !key || key->size() != kWebSocketKey || !version || *version != "13") {
      co_return Error(Code::kInvalid, "websocket: the client is not using the websocket protocol");
    }
    answered_ = true;
    const std::string head = std::format(
        "HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Accept: {}\r\n\r\n", websocket_accept_key(*key));
    STEPPE_CO_TRY_VOID(co_await stream_->write(as_bytes(head), write_deadline()));
    co_return std::make_unique<WebSocket>(std::move(stream_), WebSocket::Side::kServer, server_.rng_, Bytes::mib(1), std::exchange(buffer_, {}));
  }

  io::Task<Result<std::string>> read_body() override {
    if (!body_) co_return std::string();
    if (std::exchange(continue_due_, false))
      STEPPE_CO_TRY_VOID(co_await stream_->write(as_bytes("HTTP/1.1 100 Continue\r\n\r\n"), write_deadline()));
    std::string bytes(64 << 10, '\0');
    while (true) {
      STEPPE_CO_TRY(const size_t used, body_->feed(buffer_));
      buffer_.erase(0, used);
      std::string piece = body_->take_body();
      if (!piece.empty() || body_->done()) co_return piece;
      const io::Deadline until = deadline(server_.options_.body_deadline);
      STEPPE_CO_TRY(const size_t count, co_await stream_->read(std::as_writable_bytes(std::span(bytes)), until));
      if (count == 0) co_return Error(Code::kIo, "connection cut inside a request");
      buffer_.append(bytes, 0, count);
    }
  }

  bool answered() const override { return answered_; }
  std::stop_token stop() const override { return server_.scope_.token(); }

 private:
  io::Deadline deadline(Duration duration) const { return io::Deadline::in(server_.loop_, duration, stop()); }
  // A stopping server still finishes its answers.
  io::Deadline write_deadline() const {
    return io::Deadline::in(server_.loop_, server_.options_.write_deadline, server_.options_.stop_cuts_writes ? stop() : std::stop_token());
  }

  // Whether there is a request for the handler; any other has got its refusal. Not part of run(), whose frame lives
  // while a query waits.
  io::Task<bool> next_request() {
    let_go();
    Result<Request> request = co_await read_request();
    if (!request.ok()) {
      co_await answer_broken(request.error());
      co_return false;
    }
    answered_ = finished_ = false;
    request_ = std::move(*request);
    Response refusal = check();
    if (refusal.status == 200) co_return true;
    keep_alive_ = false;
    static_cast<void>(co_await send(std::move(refusal)));
    co_return false;
  }

  io::Task<Result<Request>> read_request() {
    body_.reset();
    RequestParser parser(server_.options_.limits, server_.options_.in_pieces, server_.options_.body_limit);
    bool continued = false;
    size_t room = kFirstRead;
    io::Deadline until = deadline(server_.options_.idle);
    while (true) {
      STEPPE_CO_TRY(const size_t used, parser.feed(buffer_));
      buffer_.erase(0, used);
      if (parser.done() || (parser.header_done() && parser.in_pieces())) break;
      if (parser.header_done() && !continued) {
        continued = true;
        until = deadline(server_.options_.body_deadline);
        if (parser.expects_continue()) STEPPE_CO_TRY_VOID(co_await stream_->write(as_bytes("HTTP/1.1 100 Continue\r\n\r\n"), write_deadline()));
      }
      const size_t there = buffer_.size();
      buffer_.resize_and_overwrite(there + room, [](char*, size_t size) { return size; });
      const Result<size_t> read = co_await stream_->read(std::as_writable_bytes(std::span(buffer_)).subspan(there), until);
      buffer_.resize(there + read.value_or(0));
      STEPPE_CO_TRY(const size_t count, read);
      if (count == 0) {
        if (!parser.started() && there == 0) co_return Error(Code::kCancelled, "end of connection");
        co_return Error(Code::kIo, "connection cut inside a request");
      }
      if (count == room) room = kLaterReads;
      if (!parser.started() && there == 0) until = deadline(server_.options_.header_deadline);
      hold(count);
      if (server_.held_ > server_.options_.bodies.count) co_return Error(Code::kUnavailable, "too many bytes of requests at once: try again later");
      if (over_share()) co_return Error(Code::kUnavailable, "too many bytes of requests at once from this address: try again later");
    }
    if (buffer_.empty()) buffer_.shrink_to_fit();  // the handler may wait for minutes
    STEPPE_CO_TRY(Request request, parser.take());
    request.remote = stream_->peer().text();
    keep_alive_ = request.keep_alive && !parser.in_pieces();
    if (parser.in_pieces()) {
      continue_due_ = parser.expects_continue();
      body_.emplace(std::move(parser));
    }
    co_return request;
  }

  // A reader that went away has ended its stream of bytes. One that listens may have sent its next request already.
  io::Task<Result<>> ask_for_reader(io::Deadline until) {
    std::string bytes(1 << 10, '\0');
    const Result<size_t> count = co_await stream_->read(std::as_writable_bytes(std::span(bytes)), std::move(until));
    if (!count.ok() && count.error().code() == Code::kTimeout) co_return Result<>();
    if (!count.ok()) co_return count.error();
    if (*count == 0 || buffer_.size() > server_.options_.limits.header_bytes) co_return Error(Code::kCancelled, "the reader went away");
    buffer_.append(bytes, 0, *count);
    hold(*count);
    co_return Result<>();
  }

  // What this connection's request takes of the memory that all of them share.
  void hold(size_t count) {
    held_ += count;
    server_.held_ += count;
    if (held_ <= kUpload) return;
    if (uploaded_ == 0) address_ = stream_->peer().ip;
    server_.uploading_[address_] += held_ - std::exchange(uploaded_, held_);
  }
  void let_go() {
    server_.held_ -= std::exchange(held_, 0);
    if (uploaded_ != 0 && (server_.uploading_[address_] -= std::exchange(uploaded_, 0)) == 0) server_.uploading_.erase(address_);
  }
  // One request alone may be as large as its own limit allows.
  bool over_share() const {
    return uploaded_ != 0 && server_.uploading_[address_] > std::max(uploaded_, server_.options_.bodies.count / 4);
  }

  // What arrived is not a request that we serve: say so if anybody may still listen.
  io::Task<void> answer_broken(const Error& error) {
    int status = 0;
    if (error.code() == Code::kExhausted) status = error.message().find("header") != std::string::npos ? 431 : 413;
    if (error.code() == Code::kInvalid) status = 400;
    if (error.code() == Code::kUnavailable) status = 429;
    if (status == 0) co_return;
    let_go();
    keep_alive_ = false;
    answered_ = false;
    request_.method = "GET";
    static_cast<void>(co_await send(Response::text(status, error.message())));
    static_cast<void>(stream_->shutdown_write());
    co_await drain();
  }

  // Closing with unread bytes would reset the connection and lose our answer.
  io::Task<void> drain() {
    std::string sink(16 << 10, '\0');
    const io::Deadline until = deadline(std::chrono::seconds(1));
    for (int i = 0; i < 1024; ++i) {
      Result<size_t> count = co_await stream_->read(std::as_writable_bytes(std::span(sink)), until);
      if (!count.ok() || *count == 0) co_return;
    }
  }

  Response check() const {
    const std::string* host = find_header(request_.headers, "Host");
    const bool local_socket = !stream_->peer().unix_path.empty() || stream_->peer().ip.empty();
    if (!local_socket && host && !host_allowed(*host, server_.options_.host_names, server_.options_.other_names)) {
      return Response::text(421, std::format("Host \"{}\" is not served here: use an IP address, or put the name into the agent's configuration: http_api_host_names = [\"{}\"]", *host, host_without_port(*host)));
    }
    const std::string* origin = find_header(request_.headers, "Origin");
    if (server_.options_.check_origin && origin && !origin_allowed(*origin, host ? *host : "")) {
      return Response::text(403, std::format("Origin \"{}\" may not use this API", *origin));
    }
    return {};
  }

  std::string start_line(int status, const Headers& headers) const {
    std::string head;
    head.reserve(kUsualHead);
    head.append("HTTP/1.1 ").append(std::to_string(status)).append(" ").append(reason_phrase(status));
    head.append("\r\nDate: ").append(server_.date()).append("\r\n");
    for (const auto& [key, value] : server_.options_.extra_headers) head.append(key).append(": ").append(value).append("\r\n");
    for (const auto& [key, value] : headers) head.append(key).append(": ").append(value).append("\r\n");
    if (!keep_alive_) head.append("Connection: close\r\n");
    else if (request_.http_1_0) head.append("Connection: keep-alive\r\n");
    return head;
  }

  Server& server_;
  std::unique_ptr<io::Stream> stream_;
  std::string buffer_;  // bytes behind the current request
  uint64_t held_ = 0;
  uint64_t uploaded_ = 0;  // what of it is counted for `address_`
  std::string address_;
  Request request_;
  std::optional<RequestParser> body_;  // of a request whose body comes in pieces
  bool continue_due_ = false;
  bool chunked_ = false;
  bool keep_alive_ = true;
  bool answered_ = false;
  bool finished_ = false;
};

Server::Server(io::Loop& loop, Rng& rng, log::Logger logger, ServerOptions options, Handler handler)
    : loop_(loop), rng_(rng), logger_(std::move(logger)), options_(std::move(options)), handler_(std::move(handler)), scope_(loop), slot_free_(loop) {}

Server::~Server() = default;

const std::string& Server::date() {
  const std::chrono::sys_seconds now{std::chrono::seconds(loop_.wall().unix_ns / 1'000'000'000)};
  if (date_.empty() || now != date_of_) date_ = std::format("{:%a, %d %b %Y %T} GMT", now);
  date_of_ = now;
  return date_;
}

void Server::serve(std::unique_ptr<io::Listener> listener) { scope_.spawn(accept_all(std::move(listener))); }

io::Task<void> Server::stop() {
  scope_.request_stop();
  co_await scope_.join();
}

bool Server::admit(const std::string& address) {
  if (address.empty() || options_.connections_per_address == 0) return true;
  size_t& count = per_address_[address];
  if (count >= options_.connections_per_address) return false;
  ++count;
  return true;
}

void Server::release(const std::string& address) {
  const auto found = per_address_.find(address);
  if (found != per_address_.end() && --found->second == 0) per_address_.erase(found);
}

io::Task<void> Server::accept_all(std::unique_ptr<io::Listener> listener) {
  while (!scope_.token().stop_requested()) {
    if (connections_ >= options_.connections) {
      io::Deadline until{.stop = scope_.token()};
      static_cast<void>(co_await slot_free_.wait(std::move(until)));
      continue;
    }
    io::Deadline until{.stop = scope_.token()};
    auto stream = co_await listener->accept(std::move(until));
    if (stream.ok()) {
      ++connections_;
      if (admit((*stream)->peer().ip)) scope_.spawn(run_connection(std::move(*stream)));
      else scope_.spawn(refuse(std::move(*stream)));
      continue;
    }
    if (stream.error().code() == Code::kCancelled) co_return;
    logger_.warn("cannot accept a connection", {{"error", stream.error()}});
    static_cast<void>(co_await io::sleep_for(loop_, std::chrono::milliseconds(100), scope_.token()));
  }
}

io::Task<void> Server::run_connection(std::unique_ptr<io::Stream> stream) {
  const std::string address = stream->peer().ip;
  {
    Connection connection(*this, std::move(stream));
    co_await connection.run();
  }
  release(address);
  --connections_;
  slot_free_.pulse();
}

io::Task<void> Server::refuse(std::unique_ptr<io::Stream> stream) {
  const std::string answer = "HTTP/1.1 429 Too Many Requests\r\nContent-Length: 0\r\nConnection: close\r\n\r\n";
  static_cast<void>(co_await stream->write(as_bytes(answer), io::Deadline::in(loop_, std::chrono::seconds(1))));
  --connections_;
  slot_free_.pulse();
}

}  // namespace steppe::http
