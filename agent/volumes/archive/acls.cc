#include "agent/volumes/archive/acls.h"

#include <algorithm>
#include <cstdint>

namespace steppe::volumes {
namespace {

// Takes a number of XDR from the front. Missing bytes read as zeros.
uint32_t take_big_endian(std::string_view& bytes) {
  uint32_t value = 0;
  for (const char byte : bytes.substr(0, 4)) value = value << 8U | static_cast<uint8_t>(byte);
  bytes.remove_prefix(std::min<size_t>(4, bytes.size()));
  return value;
}

}  // namespace

bool nfs4_acl_says_only_mode(std::string_view value) {
  constexpr uint32_t kInheritanceFlags = 0x0f;
  for (uint32_t left = take_big_endian(value); left > 0; --left) {
    take_big_endian(value);  // the type
    const uint32_t flags = take_big_endian(value);
    take_big_endian(value);  // the rights
    const size_t size = take_big_endian(value);

    const std::string_view who = value.substr(0, size);
    if ((flags & kInheritanceFlags) != 0 || (who != "OWNER@" && who != "GROUP@" && who != "EVERYONE@")) return false;
    value.remove_prefix(std::min(value.size(), (size + 3) / 4 * 4));
  }
  return true;
}

}  // namespace steppe::volumes
