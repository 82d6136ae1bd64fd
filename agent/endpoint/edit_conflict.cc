#include "agent/endpoint/edit_conflict.h"

#include <format>

namespace steppe::endpoint {

Failure edit_conflict(std::string_view kind, uint64_t cas) {
  const char* cause = cas == 0 ? "exists already" : "has changed since it was read";
  return {409, Code::kExists, std::format("The {} {}. Nothing was written.", kind, cause)};
}

// FNV-1a, which every release and processor computes alike.
uint64_t revision_of(std::string_view content) {
  constexpr uint64_t kOffsetBasis = 0xcbf29ce484222325, kPrime = 0x100000001b3;
  constexpr uint64_t kLargestExact = (uint64_t{1} << 53) - 1;

  uint64_t hash = kOffsetBasis;
  for (const char byte : content) hash = (hash ^ static_cast<unsigned char>(byte)) * kPrime;
  return hash % kLargestExact + 1;
}

}  // namespace steppe::endpoint
