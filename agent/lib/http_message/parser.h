#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <string_view>

#include "agent/lib/http_message/message.h"
#include "init/base/result.h"

namespace steppe::http {

// Incremental HTTP/1.1 parsing of bytes from anywhere (RFC 9112). Errors: kExhausted when a limit is
// met, kInvalid for what is not HTTP. After an error the connection must be closed.
class RequestParser {
 public:
  // Whether the body of a request is taken piece by piece, and then may have any size. By method and path, still encoded.
  using InPieces = std::function<bool(std::string_view method, std::string_view path)>;

  // A lower limit than MessageLimits::body for this request, likewise.
  using BodyLimit = std::function<Bytes(std::string_view method, std::string_view path)>;

  explicit RequestParser(MessageLimits limits, InPieces in_pieces = {}, BodyLimit body_limit = {});
  ~RequestParser();
  RequestParser(RequestParser&&) noexcept;

  // Consumes a prefix of `bytes` and returns its length. Stops at the end of the message.
  Result<size_t> feed(std::string_view bytes);
  bool header_done() const;
  // The client waits for "100 Continue" before it sends the body.
  bool expects_continue() const;
  bool done() const;
  bool started() const;  // any byte of a message was seen
  bool in_pieces() const;  // requires header_done()
  std::string take_body();  // what was parsed of the body since the last call
  // Requires done(), or in_pieces(): then only the body is still taken from here. kInvalid for a broken query, and for no Host in HTTP/1.1 or several. Otherwise
  // the parser is used up.
  Result<Request> take();

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

class ResponseParser {
 public:
  // `head_only`: the answer to a HEAD request, or an upgrade: no body whatever the headers say.
  ResponseParser(MessageLimits limits, bool head_only);
  ~ResponseParser();

  Result<size_t> feed(std::string_view bytes);
  // The stream ended: completes a message without a length. kInvalid when it was cut.
  Result<> feed_end();
  bool header_done() const;
  bool done() const;
  int status() const;              // requires header_done()
  Headers headers() const;         // requires header_done()
  std::optional<uint64_t> content_length() const;  // requires header_done()
  bool keep_alive() const;         // requires header_done(); whether another message may follow on the connection
  std::string take_body();         // what was parsed of the body since the last call

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace steppe::http
