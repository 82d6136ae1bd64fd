#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace steppe::http {

// What a request needs by the table of methods, for a client that explains a 403.
struct RequiredRights {
  std::vector<std::string> any_of;  // capabilities; empty for an unknown route, and where its handler decides
  enum class Scope : uint8_t { kCluster, kRequestNamespace, kObjectNamespace } scope = Scope::kCluster;
  std::string variable;  // its path, if `any_of` is a right on a variable
};

// `path` is as on the wire.
RequiredRights required_rights(std::string_view method, std::string_view path);

}  // namespace steppe::http
