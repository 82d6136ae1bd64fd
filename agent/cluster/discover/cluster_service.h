#pragma once

#include <string>
#include <string_view>

#include "agent/cluster/discover/provider.h"

namespace steppe::discover {

// Returns the mDNS service under which the servers of an authority offer their API. Anybody can answer for it, so
// whoever asks must verify each server's certificate. A service name has at most 15 characters (RFC 6335, 5.1).
inline Provider cluster_service(std::string_view authority_id) {
  Provider service;
  service.type = "_steppe-" + std::string(authority_id.substr(0, 8)) + "._tcp.local";
  return service;
}

// Takes HOST:PORT. A cluster on loopback is neither offered nor searched for on the network.
inline bool is_on_loopback(std::string_view address) {
  return address.starts_with("127.") || address.starts_with("[::1]") || address.starts_with("localhost:");
}

}  // namespace steppe::discover
