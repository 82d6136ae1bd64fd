#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "agent/fetch/artifact_plan.h"
#include "init/io/stream.h"

namespace steppe::client {

// Opens a connection to a host: names resolved, TLS spoken where the URL says https.
class Connector {
 public:
  virtual ~Connector() = default;
  virtual io::Task<Result<std::unique_ptr<io::Stream>>> connect(Url url, bool insecure, io::Deadline deadline) = 0;
  // As Dialler::relay_for().
  virtual std::optional<Url> relay_for(const Url&) const { return std::nullopt; }
};

using HttpHeaders = std::map<std::string, std::string, std::less<>>;  // names in lower case
// Returns "" if there is no such header.
std::string header_in(const HttpHeaders& headers, std::string_view name);

// Open connections between the requests of one client, at most one for each origin.
struct IdleConnection {
  Url origin;
  std::unique_ptr<io::Stream> stream;
};
using IdleConnections = std::vector<IdleConnection>;

struct HttpGetRequest {
  Url url;
  std::map<std::string, std::string> headers;
  bool insecure = false;
  Bytes max_body = Bytes::gib(100);
  int max_redirects = 10;
  std::string method = "GET";
  std::map<std::string, std::string> public_headers;  // sent to other origins too
  struct Idle {
    const Clock* clock = nullptr;  // null: only the deadline counts
    Duration limit{};              // for connecting, and between two pieces of the answer
  } idle;
  // Hears of the last answer's head, whatever its status, before its body.
  std::function<void(const Url& from, int status, const HttpHeaders& headers)> on_head;
  std::string body = {};                 // a request with one follows no redirect
  IdleConnections* connections = nullptr;  // null: each request has a connection of its own
  // Its `authorization` is sent if a redirect leads to its origin.
  Url redirect_target = {};
  // Gets up to 64 KiB of a refusal's body, and returns the reason to add to the error.
  std::function<std::string(std::string_view body)> explain_refusal = {};
  // The caller checks the body against a digest. So a redirect may lead from https to http, and parts may be joined.
  bool digest_is_checked = false;
  Duration connect_limit = Duration::max();  // counts where it is shorter than `idle`
};

struct HttpAnswer {
  std::string encoding;  // of the body, as Content-Encoding says, in lower case; "" for none
};

// GET over HTTP/1.1 (RFC 9112) with redirects; the body goes to `take` piece by piece. Credentials and headers are not
// sent on to another origin. A status other than 2xx is kNotFound (404, 410), kDenied (401, 403), kUnavailable (5xx, 408, 429)
// or kInvalid; a body cut short is kIo, one above the limit kExhausted. Messages name the URL without query and user.
io::Task<Result<HttpAnswer>> http_get(Connector& connector, HttpGetRequest request, std::function<Result<>(ByteView)> take, io::Deadline deadline);

}  // namespace steppe::client
