#include "agent/lib/http_message/parser.h"

// The one file that sees Beast: it costs half a minute of compile time wherever it is included.
#include <boost/asio/buffer.hpp>
#include <boost/beast/http/parser.hpp>

namespace steppe::http {

namespace beast = boost::beast::http;

namespace {

Error parse_error(const boost::system::error_code& error) {
  if (error == beast::error::body_limit) return {Code::kExhausted, "request body too large"};
  if (error == beast::error::header_limit || error == beast::error::buffer_overflow) return {Code::kExhausted, "request header too large"};
  return {Code::kInvalid, "malformed HTTP message: " + error.message()};
}

template <class Parser>
Result<size_t> feed_all(Parser& parser, std::string_view bytes) {
  size_t used = 0;
  while (used < bytes.size() && !parser.is_done()) {
    boost::system::error_code error;
    const size_t count = parser.put(boost::asio::buffer(bytes.data() + used, bytes.size() - used), error);
    used += count;
    if (error == beast::error::need_more) break;
    if (error) return parse_error(error);
    if (count == 0) break;
  }
  return used;
}

template <class Message>
Headers copy_headers(const Message& message) {
  Headers headers;
  for (const auto& field : message) headers.emplace_back(field.name_string(), field.value());
  return headers;
}

}  // namespace

namespace {

// Grows with what comes: Beast's own string_body reserves what the header announces, and a header may say anything.
struct GrowingBody {
  using value_type = std::string;
  static std::uint64_t size(const value_type& body) { return body.size(); }

  class reader {
   public:
    template <bool kRequest, class Fields>
    reader(beast::header<kRequest, Fields>&, value_type& body) : body_(body) {}
    void init(const boost::optional<std::uint64_t>&, boost::system::error_code& error) { error = {}; }
    template <class Buffers>
    size_t put(const Buffers& buffers, boost::system::error_code& error) {
      error = {};
      size_t count = 0;
      for (auto at = boost::asio::buffer_sequence_begin(buffers); at != boost::asio::buffer_sequence_end(buffers); ++at) {
        const boost::asio::const_buffer part = *at;
        body_.append(static_cast<const char*>(part.data()), part.size());
        count += part.size();
      }
      return count;
    }
    void finish(boost::system::error_code& error) { error = {}; }

   private:
    value_type& body_;
  };
};

std::string_view path_of(std::string_view target) { return target.substr(0, target.find('?')); }

}  // namespace

struct RequestParser::Impl {
  beast::request_parser<GrowingBody> parser;
  Bytes limit;
  InPieces rule;
  BodyLimit limit_of;
  bool judged = false;
  bool in_pieces = false;
};

RequestParser::RequestParser(MessageLimits limits, InPieces in_pieces, BodyLimit body_limit) : impl_(std::make_unique<Impl>()) {
  impl_->parser.eager(true);
  impl_->parser.header_limit(limits.header_bytes);
  impl_->parser.body_limit(boost::none);  // feed() has it: only the header says whether there is one
  impl_->limit = limits.body;
  impl_->rule = std::move(in_pieces);
  impl_->limit_of = std::move(body_limit);
}
RequestParser::~RequestParser() = default;
RequestParser::RequestParser(RequestParser&&) noexcept = default;

Result<size_t> RequestParser::feed(std::string_view bytes) {
  STEPPE_TRY(const size_t used, feed_all(impl_->parser, bytes));
  if (!header_done()) return used;
  const auto& message = impl_->parser.get();
  const uint64_t announced = impl_->parser.content_length().value_or(0);
  if (!std::exchange(impl_->judged, true)) {
    const std::string_view method(message.method_string()), path = path_of(std::string_view(message.target()));
    impl_->in_pieces = impl_->rule && impl_->rule(method, path);
    const bool has_body = announced != 0 || impl_->parser.chunked();
    if (impl_->limit_of && has_body) impl_->limit.count = std::min(impl_->limit.count, impl_->limit_of(method, path).count);
  }
  if (!impl_->in_pieces && std::max<uint64_t>(announced, message.body().size()) > impl_->limit.count)
    return parse_error(beast::make_error_code(beast::error::body_limit));
  return used;
}
bool RequestParser::in_pieces() const { return impl_->in_pieces; }
std::string RequestParser::take_body() { return std::exchange(impl_->parser.get().body(), {}); }
bool RequestParser::header_done() const { return impl_->parser.is_header_done(); }
bool RequestParser::done() const { return impl_->parser.is_done(); }
bool RequestParser::started() const { return impl_->parser.got_some(); }

bool RequestParser::expects_continue() const {
  return impl_->parser.get()[beast::field::expect] == "100-continue";
}

Result<Request> RequestParser::take() {
  auto message = impl_->in_pieces ? impl_->parser.get() : impl_->parser.release();
  if (impl_->in_pieces) message.body().clear();
  // RFC 9112, 3.2: exactly one Host, or two readers of a request may take it for two sites'.
  static constexpr unsigned kHttp11 = 11;
  const size_t hosts = message.count(beast::field::host);
  if (hosts > 1) return Error(Code::kInvalid, "malformed HTTP message: more than one Host header");
  if (hosts == 0 && message.version() >= kHttp11) return Error(Code::kInvalid, "malformed HTTP message: no Host header");
  Request request;
  request.method = std::string(message.method_string());
  const std::string_view target(message.target());
  const size_t mark = target.find('?');
  request.path = target.substr(0, mark);
  if (mark != std::string_view::npos) {
    STEPPE_TRY(request.query, Query::parse(target.substr(mark + 1)));
  }
  request.headers = copy_headers(message);
  request.keep_alive = message.keep_alive();
  request.http_1_0 = message.version() < kHttp11;
  request.body = std::move(message.body());
  return request;
}

struct ResponseParser::Impl {
  beast::response_parser<GrowingBody> parser;
};

ResponseParser::ResponseParser(MessageLimits limits, bool head_only) : impl_(std::make_unique<Impl>()) {
  impl_->parser.eager(true);
  impl_->parser.skip(head_only);
  impl_->parser.header_limit(limits.header_bytes);
  impl_->parser.body_limit(limits.body.count);
}
ResponseParser::~ResponseParser() = default;

Result<size_t> ResponseParser::feed(std::string_view bytes) { return feed_all(impl_->parser, bytes); }

Result<> ResponseParser::feed_end() {
  if (!impl_->parser.got_some()) return Error(Code::kIo, "connection closed without an answer");
  boost::system::error_code error;
  if (!impl_->parser.is_done()) impl_->parser.put_eof(error);
  if (error) return parse_error(error);
  return {};
}

bool ResponseParser::header_done() const { return impl_->parser.is_header_done(); }
bool ResponseParser::done() const { return impl_->parser.is_done(); }
int ResponseParser::status() const { return static_cast<int>(impl_->parser.get().result_int()); }
Headers ResponseParser::headers() const { return copy_headers(impl_->parser.get()); }
bool ResponseParser::keep_alive() const { return impl_->parser.keep_alive(); }
std::optional<uint64_t> ResponseParser::content_length() const {
  const boost::optional<uint64_t> length = impl_->parser.content_length();
  return length ? std::optional(*length) : std::nullopt;
}
std::string ResponseParser::take_body() { return std::exchange(impl_->parser.get().body(), {}); }

}  // namespace steppe::http
