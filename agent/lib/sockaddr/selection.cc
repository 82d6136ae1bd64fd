#include "agent/lib/sockaddr/selection.h"

#include <net/if.h>
#include <re2/re2.h>

#include <algorithm>
#include <compare>
#include <format>
#include <memory>

#include "init/base/text.h"

namespace steppe::sockaddr {
namespace {

struct Blocks {
  std::string_view rfc;
  std::string_view prefixes;  // separated by spaces
};

// RFC 6890 reserves 2001::/23. The rest of 2001::/16 holds public addresses.
constexpr std::string_view kSpecial =
    "0.0.0.0/8 10.0.0.0/8 100.64.0.0/10 127.0.0.0/8 169.254.0.0/16 172.16.0.0/12 192.0.0.0/24 192.0.2.0/24 "
    "192.88.99.0/24 192.168.0.0/16 198.18.0.0/15 198.51.100.0/24 203.0.113.0/24 240.0.0.0/4 ::/127 64:ff9b::/96 "
    "::ffff:0:0/96 100::/64 2001::/23 2001:db8::/32 2002::/16 fc00::/7 fe80::/10";
constexpr std::string_view kNotForwarded =
    "0.0.0.0/8 127.0.0.0/8 169.254.0.0/16 192.0.0.0/24 192.0.2.0/24 198.51.100.0/24 203.0.113.0/24 240.0.0.0/4 ::/127 "
    "::ffff:0:0/96 2001:db8::/32 2001:10::/28 fe80::/10";
constexpr std::string_view kMulticast = "224.0.0.0/4 ff00::/8", kLoopback = "127.0.0.0/8 ::1/128",
                           kLinkLocal = "169.254.0.0/16 fe80::/10", kUnspecified = "0.0.0.0/32 ::/128";

constexpr Blocks kRfcs[] = {
    {"919", "255.255.255.255/32"},
    {"1112", "224.0.0.0/4"},
    {"1122", "0.0.0.0/8 127.0.0.0/8"},
    {"1918", "10.0.0.0/8 172.16.0.0/12 192.168.0.0/16"},
    {"2544", "198.18.0.0/15"},
    {"2765", "::ffff:0:0/96"},
    {"2928", "2001::/23"},
    {"3056", "2002::/16"},
    {"3068", "192.88.99.0/24 2002:c058:6301::/120"},
    {"3171", "224.0.0.0/4"},
    {"3330",
     "0.0.0.0/8 10.0.0.0/8 127.0.0.0/8 169.254.0.0/16 172.16.0.0/12 192.0.2.0/24 192.88.99.0/24 192.168.0.0/16 "
     "198.18.0.0/15 224.0.0.0/3"},
    {"3849", "2001:db8::/32"},
    {"3927", "169.254.0.0/16"},
    {"4038", "::ffff:0:0/96"},
    {"4193", "fc00::/7"},
    {"4291", "::/96 ::ffff:0:0/96 fe80::/9 ff00::/8"},
    {"4380", "2001::/32"},
    {"4773", "2001::/23"},
    {"4843", "2001:10::/28"},
    {"5180", "2001:2::/48"},
    {"5735", "192.0.2.0/24 198.51.100.0/24 203.0.113.0/24 198.18.0.0/15"},
    {"5737", "192.0.2.0/24 198.51.100.0/24 203.0.113.0/24"},
    {"6052", "64:ff9b::/96"},
    {"6333", "192.0.0.0/29"},
    {"6598", "100.64.0.0/10"},
    {"6666", "100::/64"},
    {"6890", kSpecial},
    {"7335", "192.0.0.0/29"},
    {"4294967295", kNotForwarded},  // go-sockaddr's number for them
};

bool is_in(std::string_view prefixes, const Address& address) {
  return std::ranges::any_of(split(prefixes, ' '), [&](std::string_view prefix) {
    return kernel::IpPrefix::parse(prefix).value().contains(address.prefix.address);
  });
}

// The scope of an IPv6 multicast address (RFC 4291, 2.7); 0 for any other address.
int multicast_scope(const Address& address) {
  const auto& bytes = address.prefix.address.bytes;
  return address.ipv6() && bytes[0] == 0xff ? bytes[1] & 0x0f : 0;
}

bool is_global_unicast(const Address& address) {
  return std::ranges::none_of(
      std::initializer_list<std::string_view>{kMulticast, kLoopback, kLinkLocal, kUnspecified, "255.255.255.255/32"},
      [&](std::string_view prefixes) { return is_in(prefixes, address); });
}

// A flag is one of the interface, one of the address, or both.
struct Flag {
  std::string_view name;
  uint32_t of_interface = 0;
  bool (*of_address)(const Address&) = nullptr;
};
constexpr Flag kFlags[] = {
    {"up", IFF_UP},
    {"broadcast", IFF_BROADCAST},
    {"point-to-point", IFF_POINTOPOINT},
    {"loopback", IFF_LOOPBACK, [](const Address& one) { return is_in(kLoopback, one); }},
    {"multicast", IFF_MULTICAST, [](const Address& one) { return is_in(kMulticast, one); }},
    {"down", 0, [](const Address& one) { return (one.flags() & IFF_UP) == 0; }},
    {"forwardable", 0, is_forwardable},
    {"global unicast", 0, is_global_unicast},
    {"interface-local multicast", 0, [](const Address& one) { return multicast_scope(one) == 1; }},
    {"link-local multicast", 0,
     [](const Address& one) { return multicast_scope(one) == 2 || is_in("224.0.0.0/24", one); }},
    {"link-local unicast", 0, [](const Address& one) { return is_in(kLinkLocal, one); }},
    {"unspecified", 0, [](const Address& one) { return is_in(kUnspecified, one); }},
};

Error unknown(std::string_view what, std::string_view found, std::string_view known) {
  return {Code::kInvalid, std::format("{} \"{}\" is unknown: take {}", what, found, known)};
}

// An address is selected if its interface has all the named flags of interfaces, or it has any named flag of addresses.
Result<Predicate> by_flags(std::string_view parameter) {
  uint32_t bits = 0;
  std::vector<bool (*)(const Address&)> tests;
  const std::string names = lower(parameter);
  for (const std::string_view name : split(names, '|')) {
    const Flag* flag = std::ranges::find(kFlags, name, &Flag::name);
    if (flag == std::end(kFlags))
      return unknown("the flag", name, "up, down, loopback, forwardable or another of go-sockaddr's");
    bits |= flag->of_interface;
    if (flag->of_address != nullptr) tests.push_back(flag->of_address);
  }
  return Predicate([bits, tests](const Address& one) {
    return (bits != 0 && (one.flags() & bits) == bits) ||
           std::ranges::any_of(tests, [&](auto test) { return test(one); });
  });
}

Result<Predicate> by_expression(std::string_view attribute_name, std::string_view pattern) {
  auto expression = std::make_shared<const RE2>(std::string(pattern), RE2::Quiet);
  if (!expression->ok())
    return Error(Code::kInvalid, std::format("\"{}\" is no regular expression: {}", pattern, expression->error()));
  return Predicate([expression, attribute_name](const Address& one) {
    return RE2::PartialMatch(attribute(one, attribute_name).value(), *expression);
  });
}

// One of the alternatives in "a|b".
Result<Predicate> by_alternative(const std::string& by, std::string_view word) {
  if (by == "network") {
    STEPPE_TRY(const kernel::IpPrefix network, kernel::IpPrefix::parse(word));
    return Predicate([network](const Address& one) { return network.contains(one.prefix.address); });
  }
  if (by == "type") {
    const std::string type = lower(word);
    if (type != "ip" && type != "ipv4" && type != "ipv6" && type != "unix")
      return unknown("the type", word, "IP, IPv4 or IPv6");
    return Predicate([type](const Address& one) { return type == "ip" || type == (one.ipv6() ? "ipv6" : "ipv4"); });
  }
  const Blocks* blocks = std::ranges::find(kRfcs, word, &Blocks::rfc);
  if (blocks == std::end(kRfcs)) return unknown("RFC", word, "one that reserves addresses, such as 1918, 6598 or 6890");
  return Predicate([blocks](const Address& one) { return is_in(blocks->prefixes, one); });
}

// Addresses and sizes of different families are equal.
using Order = std::weak_ordering (*)(const Address&, const Address&);
constexpr std::pair<std::string_view, Order> kOrders[] = {
    {"address",
     [](const Address& a, const Address& b) -> std::weak_ordering {
       return a.ipv6() != b.ipv6() ? std::strong_ordering::equal : a.prefix.address.bytes <=> b.prefix.address.bytes;
     }},
    {"default",
     [](const Address& a, const Address& b) -> std::weak_ordering {
       return b.interface.default_route <=> a.interface.default_route;
     }},
    {"name",
     [](const Address& a, const Address& b) -> std::weak_ordering { return a.interface.name <=> b.interface.name; }},
    {"port", [](const Address&, const Address&) { return std::weak_ordering::equivalent; }},  // an interface has none
    {"private",
     [](const Address& a, const Address& b) -> std::weak_ordering { return is_private(b) <=> is_private(a); }},
    {"size",  // the largest network first
     [](const Address& a, const Address& b) -> std::weak_ordering {
       return a.ipv6() != b.ipv6() ? std::strong_ordering::equal : a.prefix.length <=> b.prefix.length;
     }},
    {"type", [](const Address& a, const Address& b) -> std::weak_ordering { return a.ipv6() <=> b.ipv6(); }},
};

}  // namespace

bool is_private(const Address& address) { return is_in(kSpecial, address); }
bool is_forwardable(const Address& address) { return !is_in(kNotForwarded, address); }

Result<Predicate> selector(std::string_view by, std::string_view parameter) {
  const std::string name = lower(by);
  if (name == "address") return by_expression("string", parameter);
  if (name == "name") return by_expression("name", parameter);
  if (name == "port") return by_expression("port", parameter);
  if (name == "flag" || name == "flags") return by_flags(parameter);
  if (name == "size") {
    const Result<uint64_t> length = parse_uint(parameter);
    if (!length.ok() || *length > 128) return Error(Code::kInvalid, "\"size\" takes a prefix length from 0 to 128");
    return Predicate([length = *length](const Address& one) { return one.prefix.length == length; });
  }
  if (name != "network" && name != "type" && name != "rfc" && name != "rfcs")
    return unknown("the selector", by, "address, flags, name, network, port, rfc, size or type");
  std::vector<Predicate> alternatives;
  for (const std::string_view word : split(parameter, '|')) {
    STEPPE_TRY(alternatives.emplace_back(), by_alternative(name, word));
  }
  return Predicate([alternatives = std::move(alternatives)](const Address& one) {
    return std::ranges::any_of(alternatives, [&](const Predicate& test) { return test(one); });
  });
}

Result<Addresses> sorted_by(std::string_view clauses, Addresses addresses) {
  std::vector<std::pair<Order, bool>> orders;  // and whether it is reversed
  const std::string text = lower(clauses);
  for (std::string_view clause : split(text, ',')) {
    clause = trim(clause);
    const bool reversed = clause.starts_with('-');
    if (reversed || clause.starts_with('+')) clause.remove_prefix(1);
    const auto* order = std::ranges::find(kOrders, clause, &std::pair<std::string_view, Order>::first);
    if (order == std::end(kOrders))
      return unknown("the order", clause, "address, default, name, port, private, size or type");
    orders.emplace_back(order->second, reversed);
  }
  const auto before = [&](const Address& a, const Address& b) {
    for (const auto& [order, reversed] : orders) {
      if (const std::weak_ordering found = order(a, b); std::is_neq(found)) return std::is_lt(found) != reversed;
    }
    return false;
  };
  // By insertion, as Go sorts short lists. The order is no strict weak one across families, which std::sort requires.
  for (size_t i = 1; i < addresses.size(); ++i) {
    for (size_t at = i; at > 0 && before(addresses[at], addresses[at - 1]); --at)
      std::swap(addresses[at], addresses[at - 1]);
  }
  return addresses;
}

}  // namespace steppe::sockaddr
