#include "init/sys/kernel/ip_prefix.h"

#include <arpa/inet.h>

#include <algorithm>
#include <format>

#include "init/base/concat.h"
#include "init/base/text.h"

namespace steppe::kernel {

Result<IpAddress> IpAddress::parse(std::string_view text) {
  IpAddress out;
  const bool six = text.contains(':');
  out.size = six ? 16 : 4;
  const bool whole = text.size() < INET6_ADDRSTRLEN && !text.contains('\0');  // the call below reads to the first NUL
  if (!whole || ::inet_pton(six ? AF_INET6 : AF_INET, std::string(text).c_str(), out.bytes.data()) != 1) {
    return Error(Code::kInvalid, concat({"\"", text.substr(0, 64), "\" is not an IP address"}));
  }
  return out;
}

std::string IpAddress::text() const {
  char text[INET6_ADDRSTRLEN] = "";
  if (size != 0) ::inet_ntop(size == 16 ? AF_INET6 : AF_INET, bytes.data(), text, sizeof text);
  return text;
}

Result<IpPrefix> IpPrefix::parse(std::string_view text) {
  const size_t slash = text.find('/');
  IpPrefix out;
  STEPPE_TRY(out.address, IpAddress::parse(text.substr(0, slash)));
  out.length = static_cast<uint8_t>(out.address.size * 8);
  if (slash == text.npos) return out;
  const std::string_view digits = text.substr(slash + 1);
  auto length = parse_uint(digits);
  if (!length.ok() || *length > out.address.size * 8u) {
    return Error(Code::kInvalid, concat({"\"", text.substr(0, 64), "\": the network's length is a number from 0 to ",
                                         std::to_string(out.address.size * 8)}));
  }
  out.length = static_cast<uint8_t>(*length);
  return out;
}

bool IpPrefix::contains(const IpAddress& other) const {
  if (other.size != address.size) return false;
  for (unsigned at = 0; at * 8 < length; ++at) {
    const unsigned bits = std::min(8u, length - at * 8);
    if (((address.bytes[at] ^ other.bytes[at]) >> (8 - bits)) != 0) return false;
  }
  return true;
}

std::string IpPrefix::text() const { return std::format("{}/{}", address.text(), length); }

}  // namespace steppe::kernel
