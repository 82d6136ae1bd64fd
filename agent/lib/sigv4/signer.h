#pragma once

#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "init/base/clock.h"
#include "init/base/secret.h"

namespace steppe::sigv4 {

using Headers = std::vector<std::pair<std::string, std::string>>;

struct Request {
  std::string method;
  std::string host;  // as in the Host header
  std::string target;  // the encoded path and the sorted query
  Headers headers;
  std::string body_sha256;  // in hex
};

struct Credentials {
  std::string key_id;
  Secret secret, session_token;
  std::string region, service;
};

// Returns the headers to add to the request. All that it has already are signed.
Headers sign(const Request& request, const Credentials& credentials, WallTime now);

std::string sha256_hex(std::string_view text);

}  // namespace steppe::sigv4
