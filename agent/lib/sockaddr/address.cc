#include "agent/lib/sockaddr/address.h"

#include <net/if.h>

#include <algorithm>
#include <format>
#include <ranges>

#include "init/base/bytes.h"
#include "init/base/text.h"

namespace steppe::sockaddr {
namespace {

using Wide = unsigned __int128;

unsigned bits_of(const kernel::IpAddress& address) { return address.size * 8U; }

Wide number_of(const kernel::IpAddress& address) {
  Wide number = 0;
  for (size_t i = 0; i < address.size; ++i) number = number << 8 | address.bytes[i];
  return number;
}

// The low bits of `number`, as an address of the family of `like`.
kernel::IpAddress address_like(const kernel::IpAddress& like, Wide number) {
  kernel::IpAddress out{.size = like.size};
  for (size_t i = like.size; i-- > 0; number >>= 8) out.bytes[i] = static_cast<uint8_t>(number);
  return out;
}

Wide host_mask(const kernel::IpAddress& address, unsigned length) {
  const unsigned host_bits = bits_of(address) - std::min(length, bits_of(address));
  return host_bits == 128 ? ~Wide{0} : (Wide{1} << host_bits) - 1;
}

std::string decimal(Wide number) {
  std::string digits;
  do {
    digits.insert(digits.begin(), static_cast<char>('0' + static_cast<int>(number % 10)));
    number /= 10;
  } while (number != 0);
  return digits;
}

std::string flag_names(uint32_t flags) {
  static constexpr std::pair<uint32_t, const char*> kNames[] = {{IFF_UP, "up"},
                                                                {IFF_BROADCAST, "broadcast"},
                                                                {IFF_LOOPBACK, "loopback"},
                                                                {IFF_POINTOPOINT, "pointtopoint"},
                                                                {IFF_MULTICAST, "multicast"},
                                                                {IFF_RUNNING, "running"}};
  std::vector<std::string> names;
  for (const auto& [bit, name] : kNames) {
    if ((flags & bit) != 0) names.emplace_back(name);
  }
  return names.empty() ? "0" : join(names, "|");
}

// "binary", "hex" and "octets".
std::string digits_of(const kernel::IpAddress& address, std::string_view form) {
  std::vector<std::string> parts;
  for (const uint8_t byte : std::span(address.bytes).first(address.size)) {
    if (form == "binary") parts.push_back(std::format("{:08b}", byte));
    else parts.push_back(form == "hex" ? std::format("{:02x}", byte) : std::to_string(byte));
  }
  return join(parts, form == "octets" ? " " : "");
}

}  // namespace

std::string Address::text() const {
  return prefix.length == bits_of(prefix.address) ? prefix.address.text()
                                                  : std::format("{}/{}", prefix.address.text(), prefix.length);
}

uint32_t Address::flags() const {
  return interface.flags | (interface.up ? IFF_UP : 0) | (interface.loopback ? IFF_LOOPBACK : 0);
}

Addresses addresses_of(const std::vector<device::Interface>& machine) {
  Addresses all;
  for (const device::Interface& one : machine) {
    device::Interface bare = one;
    bare.addresses.clear();
    for (const device::InterfaceAddress& address : one.addresses) {
      if (const auto parsed = kernel::IpAddress::parse(address.text); parsed.ok())
        all.push_back({{*parsed, address.prefix}, bare});
    }
  }
  std::ranges::stable_sort(all, {}, [](const Address& one) { return one.interface.index; });
  return all;
}

Result<std::string> attribute(const Address& address, std::string_view name) {
  const std::string wanted = lower(name);
  const kernel::IpAddress& ip = address.prefix.address;
  const Wide hosts = host_mask(ip, address.prefix.length), network = number_of(ip) & ~hosts;
  const auto shown = [&](Wide number) { return address_like(ip, number).text(); };
  // An IPv4 network keeps its first and last address for itself, unless it has only two (RFC 3021).
  const Wide kept = !address.ipv6() && hosts > 1 ? 1 : 0;
  if (wanted == "address" || wanted == "host") return ip.text();
  if (wanted == "name") return address.interface.name;
  if (wanted == "flags") return flag_names(address.flags());
  if (wanted == "string") return address.text();
  if (wanted == "type") return std::string(address.ipv6() ? "IPv6" : "IPv4");
  if (wanted == "port") return std::string("0");
  if (wanted == "netmask") return shown(~hosts);
  if (wanted == "network") return shown(network);
  if (wanted == "mask_bits") return std::to_string(address.prefix.length);
  if (wanted == "binary" || wanted == "hex" || wanted == "octets") return digits_of(ip, wanted);
  if (wanted == "first_usable") return shown(network + kept);
  if (wanted == "last_usable") return shown(network + hosts - kept);
  if (wanted == "size") return hosts == ~Wide{0} ? "340282366920938463463374607431768211456" : decimal(hosts + 1);
  if (wanted == "broadcast" && !address.ipv6()) return shown(network + hosts);
  if (wanted == (address.ipv6() ? "uint128" : "uint32")) return decimal(number_of(ip));
  return Error(Code::kInvalid, std::format("an {} address has no attribute \"{}\": take \"address\", \"name\", "
                                           "\"network\", \"netmask\" or another of go-sockaddr's",
                                           address.ipv6() ? "IPv6" : "IPv4", name));
}

Result<Address> calculate(Address address, std::string_view operation, std::string_view operand) {
  const std::string what = lower(operation);
  kernel::IpAddress& ip = address.prefix.address;
  operand = trim(operand);
  if (what == "mask") {
    const Result<uint64_t> length = parse_uint(operand);
    if (!length.ok() || *length > bits_of(ip))
      return Error(Code::kInvalid, std::format("\"mask\" takes a prefix length from 0 to {}", bits_of(ip)));
    ip = address_like(ip, number_of(ip) & ~host_mask(ip, static_cast<unsigned>(*length)));
    address.prefix.length = std::min(address.prefix.length, static_cast<uint8_t>(*length));
    return address;
  }
  if (what != "address" && what != "network")
    return Error(Code::kInvalid, std::format(R"("{}" is unknown: take "address", "network" or "mask")", operation));
  const bool has_sign = operand.starts_with('+') || operand.starts_with('-');
  const Result<uint64_t> amount = parse_uint(operand.substr(has_sign ? 1 : 0));
  if (!has_sign || !amount.ok())
    return Error(Code::kInvalid, std::format(R"("{}" takes a number with its sign, such as "+1")", what));
  const Wide offset = operand.starts_with('-') ? Wide{0} - *amount : Wide{*amount};
  const Wide hosts = host_mask(ip, address.prefix.length);
  // An offset from the network's address wraps around inside the network: "-1" is its last address.
  ip = address_like(ip, what == "address" ? number_of(ip) + offset : (number_of(ip) & ~hosts) + (offset & hosts));
  return address;
}

}  // namespace steppe::sockaddr
