#include "agent/ui/multiplexer.h"

#include <algorithm>
#include <map>

#include "init/base/text.h"
#include "init/json/reader.h"
#include "init/json/writer.h"

namespace steppe::ui {
namespace {

constexpr size_t kMostRequests = 64;
constexpr size_t kLongestMessage = 16 << 10;
constexpr Duration kIdleLimit = std::chrono::minutes(2);
constexpr Duration kWriteLimit = std::chrono::seconds(40);

struct Order {
  int64_t id = 0;
  std::string path, token;
  bool head = false;
};

Result<Order> parse_order(std::string_view text) {
  if (text.size() > kLongestMessage) return Error(Code::kInvalid, "the message is longer than 16 KiB");
  json::Reader reader(text);
  if (reader.next() != json::Kind::kObject) return reader.error_here("expected an object");
  Order order;
  while (reader.next() == json::Kind::kKey) {
    const std::string key(reader.text());
    const json::Kind kind = reader.next();
    if (key == "ID" && kind == json::Kind::kNumber) {
      order.id = reader.integer().value_or(0);
    } else if ((key == "Path" || key == "Token") && kind == json::Kind::kString) {
      (key == "Path" ? order.path : order.token) = reader.text();
    } else if (key == "Head" && (kind == json::Kind::kTrue || kind == json::Kind::kFalse)) {
      order.head = kind == json::Kind::kTrue;
    } else {
      return reader.error_here("expected ID, Path, Token or Head");
    }
  }
  if (reader.failed()) return reader.error();
  return order;
}

Result<http::Request> request_for(const Order& order, const std::string& remote) {
  const auto unsafe = [](char c) { return static_cast<unsigned char>(c) <= ' '; };
  if (!order.path.starts_with("/v1/") || std::ranges::any_of(order.path, unsafe)) {
    return Error(Code::kInvalid, "Path must begin with /v1/ and be percent-encoded");
  }
  const size_t mark = order.path.find('?');
  http::Request request{.method = "GET", .path = order.path.substr(0, mark), .remote = remote};
  STEPPE_TRY(request.query, http::Query::parse(mark == std::string::npos ? "" : order.path.substr(mark + 1)));
  if (!order.token.empty()) request.headers.emplace_back("X-Nomad-Token", order.token);
  return request;
}

// The socket, and the requests that are open on it.
struct Session {
  io::Loop& loop;
  http::WebSocket& socket;
  io::Scope scope{loop};
  io::Permits turn{loop, 1};  // writers wait here, so a slow reader slows the streams instead of filling memory
  std::map<int64_t, std::stop_source> open = {};

  io::Task<Result<>> send(std::string text) {
    STEPPE_CO_TRY(const io::Permits::Held held, co_await turn.take());
    const io::Deadline deadline = io::Deadline::in(loop, kWriteLimit, scope.token());
    Result<> sent = co_await socket.send_text(std::move(text), deadline);
    if (!sent.ok()) scope.request_stop();
    co_return sent;
  }
};

// Turns one request's response into messages.
class Channel final : public http::ResponseWriter {
 public:
  Channel(Session& session, const Order& order, std::stop_token stop)
      : session_(session), id_(order.id), head_(order.head), stop_(std::move(stop)) {}

  io::Task<Result<>> send(http::Response response) override {
    return emit(response.status, response.headers, response.body, Part::kLast);
  }
  io::Task<Result<>> send(std::shared_ptr<const http::SharedResponse> response) override {
    std::string body;
    if (!head_ || response->status != 200) {
      for (const auto& part : response->body) body += *part;
    }
    return emit(response->status, response->headers, body, Part::kLast);
  }
  io::Task<Result<>> start(int status, http::Headers headers) override {
    return emit(status, headers, "", Part::kMore);
  }
  io::Task<Result<>> write(std::string_view bytes) override { return emit(0, {}, bytes, Part::kMore); }
  io::Task<Result<>> finish() override { return emit(0, {}, "", Part::kLast); }
  io::Task<Result<std::unique_ptr<http::WebSocket>>> upgrade() override {
    co_return Error(Code::kInvalid, "this route needs a WebSocket of its own");
  }
  io::Task<Result<std::string>> read_body() override { co_return std::string(); }
  bool answered() const override { return answered_; }
  std::stop_token stop() const override { return stop_; }
  bool ended() const { return ended_; }

 private:
  enum class Part : uint8_t { kMore, kLast };

  // Not a coroutine: the message is complete before the arguments go.
  io::Task<Result<>> emit(int status, const http::Headers& headers, std::string_view body, Part part) {
    answered_ = true;
    ended_ = part == Part::kLast;
    std::string text;
    json::Writer writer(&text);
    writer.begin_object();
    writer.key("ID");
    writer.integer(id_);
    if (status != 0) {
      writer.key("Status");
      writer.integer(status);
    }
    if (const std::string* index = http::find_header(headers, "X-Nomad-Index")) {
      writer.key("Index");
      writer.text(*index);
    }
    writer.key("Body");
    writer.text(to_utf8(body));
    writer.key("End");
    writer.boolean(ended_);
    writer.end_object();
    return deliver(std::move(text));
  }

  io::Task<Result<>> deliver(std::string text) {
    if (stop_.stop_requested()) co_return Error(Code::kCancelled, "the request was cancelled");
    co_return co_await session_.send(std::move(text));
  }

  Session& session_;
  const int64_t id_;
  const bool head_;
  const std::stop_token stop_;
  bool answered_ = false, ended_ = false;
};

io::Task<void> answer(Session& session, const http::Handler& api, Order order, std::string remote) {
  std::stop_source stop = session.open.at(order.id);
  const std::stop_callback with_session(session.scope.token(), [&stop] { stop.request_stop(); });
  Channel channel(session, order, stop.get_token());
  Result<http::Request> request = request_for(order, remote);
  if (request.ok()) {
    co_await api(*request, channel);
  } else {
    static_cast<void>(co_await channel.send(http::Response::text(400, request.error().message())));
  }
  if (!channel.ended()) static_cast<void>(co_await channel.finish());
  session.open.erase(order.id);
}

// Returns when the peer closes the socket, or with what was wrong.
io::Task<Result<>> take_orders(Session& session, const http::Handler& api, const http::Request& opening) {
  const std::string* const socket_token = http::find_header(opening.headers, "X-Nomad-Token");
  while (true) {
    const io::Deadline idle = io::Deadline::in(session.loop, kIdleLimit, session.scope.token());
    STEPPE_CO_TRY(const http::WebSocket::Message message, co_await session.socket.receive(idle));
    if (message.closed) co_return Result<>();
    STEPPE_CO_TRY(Order order, parse_order(message.text));
    if (order.token.empty() && socket_token != nullptr) order.token = *socket_token;

    const auto known = session.open.find(order.id);
    if (order.id == 0) {
      STEPPE_CO_TRY_VOID(co_await session.send("{}"));
    } else if (order.path.empty()) {
      if (known != session.open.end()) std::stop_source(known->second).request_stop();
    } else if (known != session.open.end()) {
      co_return Error(Code::kInvalid, "this ID is in use");
    } else if (session.open.size() >= kMostRequests) {
      Channel refused(session, order, {});
      STEPPE_CO_TRY_VOID(co_await refused.send(http::Response::text(429, "too many requests on this socket")));
    } else {
      session.open[order.id];
      session.scope.spawn(answer(session, api, std::move(order), opening.remote));
    }
  }
}

}  // namespace

io::Task<void> multiplex(io::Loop& loop, http::Handler api, const http::Request& request,
                         http::ResponseWriter& writer) {
  auto socket = co_await writer.upgrade();
  if (!socket.ok()) {
    static_cast<void>(co_await writer.send(http::Response::text(400, socket.error().message())));
    co_return;
  }
  Session session{loop, **socket};
  const std::stop_callback with_server(writer.stop(), [&session] { session.scope.request_stop(); });
  const Result<> ended = co_await take_orders(session, api, request);
  session.scope.request_stop();
  co_await session.scope.join();
  const bool invalid = !ended.ok() && ended.error().code() == Code::kInvalid;
  const io::Deadline brief = io::Deadline::in(loop, std::chrono::seconds(1));
  static_cast<void>(co_await (*socket)->close(invalid ? 1008 : 1001, invalid ? ended.error().message() : "", brief));
}

}  // namespace steppe::ui
