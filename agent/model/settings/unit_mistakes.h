#pragma once

#include <cstdint>
#include <format>
#include <string>
#include <string_view>

namespace steppe::model {

// Docker and Kubernetes count memory in bytes. Empty if a machine may have that many MiB.
inline std::string bytes_for_mebibytes(std::string_view key, int64_t amount) {
  constexpr int64_t kImplausible = 16'000'000;
  if (amount < kImplausible) return "";
  return std::format("`{}` is in MiB, and not in bytes: did you mean {}?", key, amount >> 20);
}

}  // namespace steppe::model
