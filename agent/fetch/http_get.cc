#include "agent/fetch/http_get.h"

#include <algorithm>
#include <format>

#include "agent/fetch/dialler.h"
#include "agent/lib/http_message/parser.h"
#include "init/base/text.h"

namespace steppe::client {
namespace {

constexpr uint32_t kMaxHead = 64 << 10, kReadSize = 64 << 10;
constexpr size_t kMaxIdleConnections = 4;
constexpr Duration kSideBodyLimit = std::chrono::seconds(2);  // for the body of a redirect or a refusal

io::Deadline until_idle(io::Deadline deadline, HttpGetRequest::Idle idle) {
  if (idle.clock != nullptr) deadline.at = std::min(deadline.at, idle.clock->now() + idle.limit);
  return deadline;
}

struct Head {
  int status = 0;
  HttpHeaders headers;
};

using TakeBytes = std::function<Result<>(ByteView)>;

// Reads one answer from a connection. An answer that is cut short or malformed is kIo.
class AnswerReader {
 public:
  AnswerReader(io::Stream& stream, io::Deadline deadline, HttpGetRequest::Idle idle)
      : stream_(stream), deadline_(std::move(deadline)), idle_(idle) {}

  // Skips interim answers (1xx).
  io::Task<Result<Head>> read_head(std::string_view method) {
    do {
      parser_.emplace(http::MessageLimits{.header_bytes = kMaxHead, .body = {UINT64_MAX}}, method == "HEAD");
      STEPPE_CO_TRY_VOID(parse_pending());
      while (!parser_->header_done()) STEPPE_CO_TRY_VOID(co_await read_more());
    } while (parser_->status() / 100 == 1);

    Head head{.status = parser_->status()};
    if (head.status < 200) co_return Error(Code::kIo, "the answer is not HTTP/1");
    for (const auto& [name, value] : parser_->headers()) {
      const auto [entry, is_first] = head.headers.emplace(lower(name), value);
      if (!is_first && entry->first == "www-authenticate") entry->second += ", " + value;
    }
    co_return head;
  }

  io::Task<Result<>> read_body(const TakeBytes& take, Bytes limit) {
    const uint64_t announced = parser_->done() ? 0 : parser_->content_length().value_or(0);
    for (uint64_t total = 0;;) {
      const std::string piece = parser_->take_body();
      total += piece.size();
      if (std::max(total, announced) > limit.count)
        co_return Error(Code::kExhausted, std::format("larger than {} bytes", limit.count));

      if (!piece.empty()) STEPPE_CO_TRY_VOID(take(as_bytes(piece)));
      if (parser_->done()) co_return Result<>();
      STEPPE_CO_TRY_VOID(co_await read_more());
    }
  }

  // After the body.
  bool is_reusable() const { return parser_->keep_alive() && pending_.empty(); }
  void finish_within(Duration limit) { deadline_ = until_idle(deadline_, {idle_.clock, limit}); }

 private:
  io::Task<Result<>> read_more() {
    const size_t before = pending_.size();
    pending_.resize(before + kReadSize);
    const ByteSpan into = std::as_writable_bytes(std::span(pending_)).subspan(before);
    STEPPE_CO_TRY(const size_t count, co_await stream_.read(into, until_idle(deadline_, idle_)));
    pending_.resize(before + count);
    if (count > 0) co_return parse_pending();

    if (!parser_->header_done()) co_return Error(Code::kIo, "the server closed the connection in its answer");
    co_return parser_->feed_end().ok() ? Result<>() : Error(Code::kIo, "the answer was cut short");
  }

  Result<> parse_pending() {
    const Result<size_t> used = parser_->feed(pending_);
    if (!used.ok() && used.error().code() != Code::kExhausted)
      return {Code::kIo, "the answer is not HTTP/1: " + used.error().message()};

    // The parser has no limit for a chunk's header or for trailers.
    if (!used.ok() || pending_.size() - *used > kMaxHead)
      return {Code::kExhausted, "the answer's header is larger than 64 KiB"};
    pending_.erase(0, *used);
    return {};
  }

  io::Stream& stream_;
  io::Deadline deadline_;
  HttpGetRequest::Idle idle_;
  std::optional<http::ResponseParser> parser_;
  std::string pending_;
};

Error status_error(int status, const std::string& reason) {
  Code code = status == 404 || status == 410   ? Code::kNotFound
              : status == 401 || status == 403 ? Code::kDenied
              : status >= 500 || status == 429 || status == 408 ? Code::kUnavailable
                                               : Code::kInvalid;
  return Error(code, std::format("the server answered {}{}{}", status, reason.empty() ? "" : ": ", reason));
}

std::string request_text(const HttpGetRequest& request, bool own_origin, const std::optional<Url>& relay) {
  const Url& url = request.url;
  const std::string host = host_header(url);
  const std::string target = relay ? std::format("{}://{}{}", url.scheme, host, url.target) : url.target;
  std::string out = std::format("{} {} HTTP/1.1\r\nHost: {}\r\nUser-Agent: steppe\r\n", request.method, target, host);
  if (relay && !relay->authorization.empty()) out += "Proxy-Authorization: " + relay->authorization + "\r\n";
  if (request.connections == nullptr) out += "Connection: close\r\n";
  if (!request.public_headers.contains("Accept")) out += "Accept: */*\r\n";
  for (const auto& [key, value] : request.public_headers) out += key + ": " + value + "\r\n";
  if (request.method != "GET" && request.method != "HEAD") out += std::format("Content-Length: {}\r\n", request.body.size());
  if (!own_origin && url.same_origin(request.redirect_target)) out += "Authorization: " + request.redirect_target.authorization + "\r\n";
  if (own_origin && !url.authorization.empty()) out += "Authorization: " + url.authorization + "\r\n";
  if (own_origin) {
    for (const auto& [key, value] : request.headers) out += key + ": " + value + "\r\n";
  }
  return out + "\r\n" + request.body;
}

// A request whose answer is read up to its body.
struct Exchange {
  std::unique_ptr<io::Stream> stream;
  std::unique_ptr<AnswerReader> reader;
  Head head;
};

io::Task<Result<Exchange>> exchange_on(std::unique_ptr<io::Stream> stream, const HttpGetRequest& request,
                                       const std::string& text, io::Deadline deadline) {
  STEPPE_CO_TRY_VOID(co_await stream->write(as_bytes(text), deadline));
  Exchange out{std::move(stream)};
  out.reader = std::make_unique<AnswerReader>(*out.stream, deadline, request.idle);
  STEPPE_CO_TRY(out.head, co_await out.reader->read_head(request.method));
  co_return out;
}

std::unique_ptr<io::Stream> take_idle(const HttpGetRequest& request) {
  if (request.connections == nullptr) return nullptr;
  const auto fits = [&](const IdleConnection& one) { return one.origin.same_origin(request.url); };
  const auto found = std::ranges::find_if(*request.connections, fits);
  if (found == request.connections->end()) return nullptr;

  std::unique_ptr<io::Stream> stream = std::move(found->stream);
  request.connections->erase(found);
  return stream;
}

io::Task<Result<Exchange>> begin_exchange(Connector& connector, const HttpGetRequest& request, std::string text,
                                          io::Deadline deadline) {
  if (std::unique_ptr<io::Stream> idle = take_idle(request)) {
    // The server may have closed it meanwhile.
    Result<Exchange> reused = co_await exchange_on(std::move(idle), request, text, deadline);
    if (reused.ok() || reused.error().code() == Code::kTimeout) co_return reused;
  }

  const HttpGetRequest::Idle connecting{request.idle.clock, std::min(request.idle.limit, request.connect_limit)};
  STEPPE_CO_TRY(auto stream, co_await connector.connect(request.url, request.insecure, until_idle(deadline, connecting)));
  co_return co_await exchange_on(std::move(stream), request, text, deadline);
}

// Reads the body, and keeps the connection if it can carry another request.
io::Task<Result<>> finish_exchange(Exchange& exchange, const HttpGetRequest& request, const TakeBytes& take, Bytes limit) {
  STEPPE_CO_TRY_VOID(co_await exchange.reader->read_body(take, limit));
  if (request.connections != nullptr && exchange.reader->is_reusable() && request.connections->size() < kMaxIdleConnections) {
    request.connections->push_back({request.url, std::move(exchange.stream)});
  }
  co_return Result<>();
}

// As much as arrives of the body of a redirect or a refusal.
io::Task<std::string> read_side_body(Exchange& exchange, const HttpGetRequest& request) {
  std::string body;
  if (request.connections == nullptr && !request.explain_refusal) co_return body;

  const TakeBytes gather = [&body](ByteView bytes) {
    body += as_text(bytes);
    return Result<>();
  };
  exchange.reader->finish_within(kSideBodyLimit);
  (void)co_await finish_exchange(exchange, request, gather, Bytes::kib(64));
  co_return body;
}

}  // namespace

std::string header_in(const HttpHeaders& headers, std::string_view name) {
  const auto found = headers.find(name);
  return found == headers.end() ? "" : found->second;
}

io::Task<Result<HttpAnswer>> http_get(Connector& connector, HttpGetRequest request, std::function<Result<>(ByteView)> take, io::Deadline deadline) {
  const Url first = request.url;
  for (int hop = 0; hop <= request.max_redirects; ++hop) {
    const std::string what = request.method + " " + request.url.shown();
    std::string text = request_text(request, request.url.same_origin(first), connector.relay_for(request.url));
    Result<Exchange> exchange = co_await begin_exchange(connector, request, std::move(text), deadline);
    if (!exchange.ok()) co_return std::move(exchange).error().wrap(what);

    const Head& head = exchange->head;
    const std::string location = header_in(head.headers, "location");
    if (head.status >= 300 && head.status < 400 && !location.empty() && request.body.empty()) {
      if (scheme_of(location) == "file") co_return Error(Code::kDenied, what + ": redirects to a file");
      STEPPE_CO_TRY(Url next, request.url.resolve(location).wrap(what + ": its redirect"));
      if (request.url.scheme == "https" && next.scheme == "http" && !request.digest_is_checked)
        co_return Error(Code::kDenied, what + ": redirects from https to http, which needs a SHA-256 or SHA-512 checksum");
      (void)co_await read_side_body(*exchange, request);
      request.url = std::move(next);
      continue;
    }

    if (request.on_head) request.on_head(request.url, head.status, head.headers);
    if (head.status >= 300) {
      const std::string body = co_await read_side_body(*exchange, request);
      co_return status_error(head.status, request.explain_refusal ? request.explain_refusal(body) : "").wrap(what);
    }

    Result<> body = co_await finish_exchange(*exchange, request, take, request.max_body);
    if (!body.ok()) co_return std::move(body).error().wrap(what);
    const std::string encoding = lower(header_in(head.headers, "content-encoding"));
    co_return HttpAnswer{encoding == "identity" ? "" : encoding};
  }
  co_return Error(Code::kInvalid, std::format("GET {}: more than {} redirects", first.shown(), request.max_redirects));
}

}  // namespace steppe::client
