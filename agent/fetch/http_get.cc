#include "agent/fetch/http_get.h"

#include <algorithm>
#include <array>
#include <format>

#include "agent/fetch/dialler.h"
#include "init/base/text.h"

namespace steppe::client {
namespace {

constexpr size_t kMaxHead = 64 << 10;
constexpr size_t kMaxIdleConnections = 4;
constexpr Duration kSideBodyLimit = std::chrono::seconds(2);  // for the body of a redirect or a refusal

io::Deadline until_idle(io::Deadline deadline, HttpGetRequest::Idle idle) {
  if (idle.clock != nullptr) deadline.at = std::min(deadline.at, idle.clock->now() + idle.limit);
  return deadline;
}

// The bytes of one answer, buffered.
class Reader {
 public:
  Reader(io::Stream& stream, io::Deadline deadline, HttpGetRequest::Idle idle) : stream_(stream), deadline_(std::move(deadline)), idle_(idle) {}

  // Up to and without CRLF (or a bare LF).
  io::Task<Result<std::string>> line() {
    while (true) {
      size_t end = buffer_.find('\n', at_);
      if (end != buffer_.npos) {
        std::string out = buffer_.substr(at_, end - at_);
        at_ = end + 1;
        if (out.ends_with('\r')) out.pop_back();
        co_return out;
      }
      if (buffer_.size() - at_ > kMaxHead) co_return Error(Code::kExhausted, "the answer's header is larger than 64 KiB");
      STEPPE_CO_TRY(bool more, co_await fill());
      if (!more) co_return Error(Code::kIo, "the server closed the connection in its answer");
    }
  }

  // Some bytes, at most `most`; empty at the end of the stream.
  io::Task<Result<std::string>> some(uint64_t most) {
    if (at_ == buffer_.size()) {
      STEPPE_CO_TRY(bool more, co_await fill());
      if (!more) co_return std::string();
    }
    size_t n = static_cast<size_t>(std::min<uint64_t>(most, buffer_.size() - at_));
    std::string out = buffer_.substr(at_, n);
    at_ += n;
    co_return out;
  }

  bool drained() const { return at_ == buffer_.size(); }
  void finish_within(Duration limit) { deadline_ = until_idle(deadline_, {idle_.clock, limit}); }

 private:
  io::Task<Result<bool>> fill() {
    buffer_.erase(0, at_);
    at_ = 0;
    size_t old = buffer_.size();
    buffer_.resize(old + (64 << 10));
    ByteSpan into{reinterpret_cast<std::byte*>(buffer_.data() + old), buffer_.size() - old};
    Result<size_t> n = co_await stream_.read(into, until_idle(deadline_, idle_));
    buffer_.resize(old + (n.ok() ? *n : 0));
    if (!n.ok()) co_return n.error();
    co_return *n > 0;
  }

  io::Stream& stream_;
  io::Deadline deadline_;
  HttpGetRequest::Idle idle_;
  std::string buffer_;
  size_t at_ = 0;
};

struct Head {
  int status = 0;
  std::string location, encoding;
  std::optional<uint64_t> length;
  bool chunked = false, stays_open = false;
  HttpHeaders headers;
};

io::Task<Result<Head>> read_head(Reader& reader) {
  STEPPE_CO_TRY(std::string status, co_await reader.line());
  Head out;
  auto code = parse_uint(std::string_view(status).substr(std::min<size_t>(9, status.size()), 3));
  if (!status.starts_with("HTTP/1.") || !code.ok() || *code < 100) co_return Error(Code::kIo, "the answer is not HTTP/1");
  out.status = static_cast<int>(*code);
  out.stays_open = status.starts_with("HTTP/1.1");
  for (int count = 0;; ++count) {
    STEPPE_CO_TRY(std::string line, co_await reader.line());
    if (line.empty()) break;
    if (count > 200) co_return Error(Code::kExhausted, "the answer has more than 200 header lines");
    size_t colon = line.find(':');
    if (colon == line.npos) continue;
    std::string_view name = std::string_view(line).substr(0, colon), value = trim(std::string_view(line).substr(colon + 1));
    const auto [entry, first] = out.headers.emplace(lower(name), value);
    if (!first && entry->first == "www-authenticate") entry->second += std::format(", {}", value);
    if (entry->first == "connection" && lower(value).contains("close")) out.stays_open = false;
    if (equals_ignoring_case(name, "Location")) out.location = value;
    if (equals_ignoring_case(name, "Content-Encoding") && !equals_ignoring_case(value, "identity")) out.encoding = lower(value);
    if (equals_ignoring_case(name, "Transfer-Encoding")) out.chunked = lower(value).ends_with("chunked");
    if (equals_ignoring_case(name, "Content-Length")) {
      auto length = parse_uint(value);
      if (!length.ok() || (out.length && *out.length != *length)) co_return Error(Code::kIo, "the answer has a bad Content-Length");
      out.length = *length;
    }
  }
  co_return out;
}

// Passes pieces on and keeps the limit.
struct Taker {
  std::function<Result<>(ByteView)>& take;
  Bytes limit;
  uint64_t total = 0;
  Result<> operator()(std::string_view piece) {
    total += piece.size();
    if (total > limit.count) return Error(Code::kExhausted, std::format("larger than {} bytes", limit.count));
    return take(as_bytes(piece));
  }
};

io::Task<Result<>> read_chunked(Reader& reader, Taker& take) {
  while (true) {
    STEPPE_CO_TRY(std::string line, co_await reader.line());
    std::string_view digits = trim(std::string_view(line).substr(0, line.find(';')));
    uint64_t size = 0;
    if (digits.empty() || digits.size() > 15) co_return Error(Code::kIo, "a chunk of the answer is malformed");
    for (char c : lower(digits)) {
      int value = c >= '0' && c <= '9' ? c - '0' : c >= 'a' && c <= 'f' ? c - 'a' + 10 : -1;
      if (value < 0) co_return Error(Code::kIo, "a chunk of the answer is malformed");
      size = size << 4 | static_cast<uint64_t>(value);
    }
    if (size == 0) co_return Result<>();
    while (size > 0) {
      STEPPE_CO_TRY(std::string piece, co_await reader.some(size));
      if (piece.empty()) co_return Error(Code::kIo, "the answer was cut short");
      size -= piece.size();
      STEPPE_CO_TRY_VOID(take(piece));
    }
    STEPPE_CO_TRY(line, co_await reader.line());
    if (!line.empty()) co_return Error(Code::kIo, "a chunk of the answer is malformed");
  }
}

io::Task<Result<>> read_body(Reader& reader, const Head& head, Taker& take) {
  if (head.chunked) co_return co_await read_chunked(reader, take);
  uint64_t left = head.length.value_or(UINT64_MAX);
  if (head.length && *head.length > take.limit.count) co_return Error(Code::kExhausted, std::format("larger than {} bytes", take.limit.count));
  while (left > 0) {
    STEPPE_CO_TRY(std::string piece, co_await reader.some(left));
    if (piece.empty()) {
      if (head.length) co_return Error(Code::kIo, std::format("the answer was cut short: {} bytes are missing", left));
      break;
    }
    left -= piece.size();
    STEPPE_CO_TRY_VOID(take(piece));
  }
  co_return Result<>();
}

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
  std::unique_ptr<Reader> reader;
  Head head;
};

io::Task<Result<Exchange>> exchange_on(std::unique_ptr<io::Stream> stream, const HttpGetRequest& request,
                                       const std::string& text, io::Deadline deadline) {
  STEPPE_CO_TRY_VOID(co_await stream->write(as_bytes(text), deadline));
  Exchange out{std::move(stream)};
  out.reader = std::make_unique<Reader>(*out.stream, deadline, request.idle);
  while (out.head.status < 200) {
    STEPPE_CO_TRY(out.head, co_await read_head(*out.reader));
  }

  if (request.method == "HEAD" || out.head.status == 204 || out.head.status == 304) {
    out.head.length = 0;
    out.head.chunked = false;
  }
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
io::Task<Result<>> finish_exchange(Exchange& exchange, const HttpGetRequest& request, Taker taker) {
  const Head& head = exchange.head;
  STEPPE_CO_TRY_VOID(co_await read_body(*exchange.reader, head, taker));
  if (request.connections == nullptr || !head.stays_open || (!head.chunked && !head.length)) co_return Result<>();

  if (head.chunked) {
    exchange.reader->finish_within(kSideBodyLimit);
    const Result<std::string> trailer = co_await exchange.reader->line();
    if (!trailer.ok() || !trailer->empty()) co_return Result<>();
  }
  if (exchange.reader->drained() && request.connections->size() < kMaxIdleConnections) {
    request.connections->push_back({request.url, std::move(exchange.stream)});
  }
  co_return Result<>();
}

// As much as arrives of the body of a redirect or a refusal.
io::Task<std::string> read_side_body(Exchange& exchange, const HttpGetRequest& request) {
  std::string body;
  if (request.connections == nullptr && !request.explain_refusal) co_return body;

  std::function<Result<>(ByteView)> gather = [&body](ByteView bytes) {
    body += as_text(bytes);
    return Result<>();
  };
  exchange.reader->finish_within(kSideBodyLimit);
  (void)co_await finish_exchange(exchange, request, {gather, Bytes::kib(64)});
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
    if (head.status >= 300 && head.status < 400 && !head.location.empty() && request.body.empty()) {
      STEPPE_CO_TRY(Url next, request.url.resolve(head.location));
      if (next.scheme == "file") co_return Error(Code::kDenied, what + ": redirects to a file");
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

    Result<> body = co_await finish_exchange(*exchange, request, {take, request.max_body});
    if (!body.ok()) co_return std::move(body).error().wrap(what);
    co_return HttpAnswer{head.encoding};
  }
  co_return Error(Code::kInvalid, std::format("GET {}: more than {} redirects", first.shown(), request.max_redirects));
}

}  // namespace steppe::client
