#pragma once

#include <functional>
#include <string_view>

#include "agent/lib/sockaddr/address.h"

namespace steppe::sockaddr {

using Predicate = std::function<bool(const Address&)>;

// What `include` and `exclude` select by: "address", "flags", "name", "network", "port", "rfc", "size" or "type".
// kInvalid for an unknown selector, or a parameter that it cannot use.
Result<Predicate> selector(std::string_view by, std::string_view parameter);

// `sort`, by clauses such as "default,type,-size". Stable. kInvalid for an unknown clause.
Result<Addresses> sorted_by(std::string_view clauses, Addresses addresses);

// In a special-purpose block of RFC 6890.
bool is_private(const Address& address);
// Routers may forward packets to it.
bool is_forwardable(const Address& address);

}  // namespace steppe::sockaddr
