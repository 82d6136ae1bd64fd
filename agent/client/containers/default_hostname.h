#pragma once

#include <string>
#include <string_view>

#include "agent/fetch/registry/reference.h"

namespace steppe::client {

// The host name of the containers in a network namespace, if their job gives none: 12 hex digits, as under Docker.
inline std::string default_hostname(std::string_view network_id) {
  return registry::digest_of(network_id).substr(7, 12);
}

}  // namespace steppe::client
