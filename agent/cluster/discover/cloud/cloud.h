#pragma once

#include <memory>
#include <stop_token>
#include <string>
#include <vector>

#include "agent/cluster/discover/provider.h"
#include "agent/lib/http_message/message.h"
#include "agent/tls/tls_stream.h"
#include "init/base/clock.h"
#include "init/io/stream.h"

namespace steppe::discover {

inline constexpr Bytes kLargestAnswer = Bytes::mib(8);
inline constexpr int kMostRequests = 100;  // of one search
inline constexpr Duration kLongestSearch = std::chrono::seconds(30);

struct WebRequest {
  std::string method = "GET";
  std::string origin;  // "https://host[:port]"
  std::string target;  // path and query as on the wire
  http::Headers headers;
  std::string body;
  tls::ClientTls tls;
};

// All that a search sees of the world. Its calls block.
class Surroundings {
 public:
  virtual ~Surroundings() = default;
  // Any status is a success. Redirects are not followed: they would carry credentials elsewhere.
  virtual Result<http::Response> send(const WebRequest& request) = 0;
  virtual std::string variable(const char* name) = 0;  // of the environment; "" when unset
  virtual Result<std::string> file(const std::string& path) = 0;
  virtual WallTime wall() = 0;
};

// This machine's, for one search: requests end at `stop`, from any thread, and kLongestSearch from now.
std::unique_ptr<Surroundings> host_surroundings(const Clock& clock, std::stop_token stop);

// (blocks) The machines that a cloud's provider selects, each with `port`: sorted, at most kMostServers. kNotFound:
// there are none; kDenied: credentials are missing or refused; kExhausted: a limit, ours or the cloud's. No error holds
// a credential.
Result<std::vector<io::Address>> find_in_cloud(const Provider& provider, uint16_t port, Surroundings& surroundings);

}  // namespace steppe::discover
