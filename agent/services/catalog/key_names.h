#pragma once

#include <string>
#include <string_view>

namespace steppe::catalog {

// A key without leading and doubled slashes: "/a//b/" is "a/b/".
inline std::string clean_key(std::string_view name) {
  std::string out;
  for (const char c : name) {
    if (c != '/' || (!out.empty() && out.back() != '/')) out += c;
  }
  return out;
}

}  // namespace steppe::catalog
