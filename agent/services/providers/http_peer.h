#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "agent/http/client.h"
#include "agent/lib/resolver/resolver.h"
#include "agent/tls/tls_stream.h"
#include "init/io/loop.h"

namespace steppe::providers {

struct PeerSettings {
  std::string url;  // "https://HOST:PORT", "http://HOST:PORT" or "unix://PATH"
  tls::ClientTls tls;
  http::Headers headers;  // of every request
  resolver::CatalogLookup catalog = {};
  bool direct = false;  // ignores the agent's proxy
};

enum class Redirects : uint8_t {
  kNone,
  kAsABrowser,        // 301 to 303 turn into GET; credentials stay with their host
  kWithinOneService,  // the same request each time, as to Vault's leader; never from HTTPS to HTTP
};

// Connections to one server that are idle between requests.
struct KeptConnections {
  struct Idle {
    std::unique_ptr<io::Stream> stream;
    MonoTime since;
  };
  std::vector<Idle> idle;
};

// One HTTP server, asked on a new connection each time unless the caller keeps some. Loop thread only.
class HttpPeer {
 public:
  HttpPeer(io::Loop& loop, io::Network& network, Rng& rng, PeerSettings settings)
      : loop_(loop), network_(network), rng_(rng), settings_(std::move(settings)) {}
  const std::string& url() const { return settings_.url; }

  // Any status is a success. `request.path` is sent as it is. With a sink, as http::Client::stream().
  io::Task<Result<http::Response>> call(http::Request request, io::Deadline deadline, http::BodySink sink = {});
  // The same on a kept connection, or a new one that is kept. The request may be sent twice, so it must change nothing.
  io::Task<Result<http::Response>> call_keeping(KeptConnections& kept, http::Request request, io::Deadline deadline);
  // As call(), after ten redirects at most. One without a Location is an answer.
  io::Task<Result<http::Response>> call_following(http::Request request, Redirects rule, io::Deadline deadline,
                                                  http::BodySink sink = {});
  // As call(), with a body of `size` bytes from `source`.
  io::Task<Result<http::Response>> upload(http::Request request, uint64_t size, http::BodySource source,
                                          io::Deadline deadline);

 private:
  Result<> complete(http::Request& request) const;
  io::Task<Result<http::Target>> target(http::Request& request, io::Deadline deadline);

  io::Loop& loop_;
  io::Network& network_;
  Rng& rng_;
  const PeerSettings settings_;
};

// Percent-encodes all but the slashes.
std::string encode_path(std::string_view path);

}  // namespace steppe::providers
