#pragma once

#include <string_view>

namespace steppe::restic {

// Begins a repository's CheckError if nothing was checked, as when the target is out of reach.
inline constexpr const char* kCheckNotBegun = "it could not begin";

inline bool may_be_damage(std::string_view check_error) {
  return !check_error.empty() && !check_error.starts_with(kCheckNotBegun);
}

}  // namespace steppe::restic
