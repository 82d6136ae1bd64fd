#include "agent/cli/rented/carried_network.h"

#include <algorithm>
#include <format>
#include <set>

#include "agent/cli/core/input_file.h"
#include "init/base/text.h"
#include "init/machine/machine_config.h"
#include "init/sys/kernel/netlink.h"

namespace steppe::rented {
namespace {

using machine::hcl_text;
using Texts = std::vector<std::string>;

constexpr uint32_t kUsualMtu = 1500;
constexpr std::string_view kOwnNetwork = "describe the network in a steppe.hcl, and name that with -config";

// RouteSocket::addresses() has neither their scope nor their origin.
Result<std::vector<LiveAddress>> read_addresses() {
  namespace netlink = kernel::netlink;
  STEPPE_TRY(netlink::Socket socket, netlink::Socket::open(NETLINK_ROUTE));

  std::vector<LiveAddress> found;
  const auto add = [&found](ByteView body) {
    ifaddrmsg info{};
    if (body.size() < sizeof info) return;
    std::memcpy(&info, body.data(), sizeof info);
    if (info.ifa_scope >= RT_SCOPE_LINK || (info.ifa_flags & IFA_F_DADFAILED) != 0) return;

    // If the address has a peer, IFA_ADDRESS is the peer's.
    const netlink::Attributes attributes(body.subspan(NLMSG_ALIGN(sizeof info)));
    const kernel::IpAddress own = attributes.ip(attributes.find(IFA_LOCAL).empty() ? IFA_ADDRESS : IFA_LOCAL);
    LiveAddress address{static_cast<int>(info.ifa_index), {own, info.ifa_prefixlen}};
    if ((info.ifa_flags & IFA_F_PERMANENT) == 0) address.origin = LiveAddress::Origin::kLeased;
    if (own.size == 16 && (info.ifa_flags & IFA_F_TEMPORARY) != 0) address.origin = LiveAddress::Origin::kTemporary;
    found.push_back(address);
  };
  STEPPE_TRY_VOID(socket.dump(netlink::begin(RTM_GETADDR, NLM_F_DUMP, ifaddrmsg{}), "list the addresses", add));
  return found;
}

// A network namespace has a veth where a machine has a card.
bool is_card(const kernel::NetworkLink& link) {
  return !link.loopback && !link.address.empty() && (link.kind.empty() || link.kind == "veth");
}

bool is_within(std::string_view network, const kernel::IpAddress& address) {
  return kernel::IpPrefix::parse(network)->contains(address);
}

std::string list_text(Texts items) {
  std::ranges::transform(items, items.begin(), hcl_text);
  return std::format("[{}]", join(items, ", "));
}

Texts values_of(std::string_view keyword, std::string resolver_file) {
  std::ranges::replace(resolver_file, '\t', ' ');
  Texts values;
  for (const std::string_view line : split(resolver_file, '\n')) {
    const std::vector<std::string_view> words = split(trim(line.substr(0, line.find_first_of("#;"))), ' ');
    if (words.front() != keyword) continue;

    for (const std::string_view word : std::span(words).subspan(1)) {
      if (!word.empty() && word != "." && !std::ranges::contains(values, word)) values.emplace_back(word);
    }
  }
  return values;
}

// A resolver on the loopback address ends with the rescue system.
std::string resolver_lines(const Texts& resolver_files) {
  const auto is_unusable = [](const std::string& server) {
    const Result<kernel::IpAddress> address = kernel::IpAddress::parse(server);
    return !address.ok() || is_within("127.0.0.0/8", *address) || is_within("::1", *address);
  };

  for (const std::string& file : resolver_files) {
    Texts servers = values_of("nameserver", file), domains = values_of("search", file);
    std::erase_if(servers, is_unusable);
    if (servers.empty()) continue;

    servers.resize(std::min(servers.size(), network::kMaxServers));
    domains.resize(std::min(domains.size(), network::kMaxServers));
    return std::format("  dns = {}\n", list_text(servers)) +
           (domains.empty() ? "" : std::format("  search = {}\n", list_text(domains)));
  }
  return "";
}

// The kernel adds these by itself.
bool follows_from_addresses(const kernel::Route& route, const std::vector<LiveAddress>& addresses) {
  const auto is_its_network = [&](const LiveAddress& one) {
    return one.prefix.length == route.destination.length && route.destination.contains(one.prefix.address);
  };
  return route.gateway.size == 0 &&
         (is_within("fe80::/10", route.destination.address) || std::ranges::any_of(addresses, is_its_network));
}

// A link has one route for each destination. The kernel lists the preferred one first.
std::string route_blocks(const LiveNetwork& live, int link, const std::vector<LiveAddress>& addresses) {
  std::string blocks;
  std::set<std::string> destinations;
  for (const kernel::Route& route : live.routes) {
    if (route.link != link || follows_from_addresses(route, addresses)) continue;
    if (!destinations.insert(route.destination.text()).second) continue;

    blocks += std::format("    route {} {{\n", hcl_text(route.destination.text()));
    if (route.gateway.size != 0) blocks += std::format("      gateway = {}\n", hcl_text(route.gateway.text()));
    if (route.metric != 0) blocks += std::format("      metric = {}\n", route.metric);
    blocks += "    }\n";
  }
  return blocks;
}

std::string link_block(const LiveNetwork& live, const kernel::NetworkLink& card,
                       const std::vector<LiveAddress>& addresses) {
  Texts prefixes;
  for (const LiveAddress& address : addresses) prefixes.push_back(address.prefix.text());

  return std::format("  link {} {{\n    mac = {}\n    dhcp = {}\n    addresses = {}\n{}{}  }}\n", hcl_text(card.name),
                     hcl_text(card.permanent_address.empty() ? card.address : card.permanent_address),
                     std::ranges::contains(addresses, LiveAddress::Origin::kLeased, &LiveAddress::origin),
                     list_text(prefixes), card.mtu == kUsualMtu ? "" : std::format("    mtu = {}\n", card.mtu),
                     route_blocks(live, card.index, addresses));
}

Result<> check_default_routes(const LiveNetwork& live) {
  for (const kernel::Route& route : live.routes) {
    if (route.destination.length != 0) continue;

    const auto link = std::ranges::find(live.links, route.link, &kernel::NetworkLink::index);
    if (link == live.links.end())
      return {Code::kUnsupported, std::format("the default route has several next hops: {}", kOwnNetwork)};
    if (!is_card(*link))
      return {Code::kUnsupported,
              std::format("the default route leads over {}, which is no network card: {}", link->name, kOwnNetwork)};
  }
  return {};
}

}  // namespace

Result<LiveNetwork> read_live_network() {
  LiveNetwork live;
  STEPPE_TRY(kernel::RouteSocket socket, kernel::RouteSocket::open());
  STEPPE_TRY(live.links, socket.links());
  STEPPE_TRY(live.routes, socket.routes());
  STEPPE_TRY(live.addresses, read_addresses());

  for (const char* path : {"/etc/resolv.conf", "/run/systemd/resolve/resolv.conf"})
    live.resolver_files.push_back(cli::read_unchecked_text(path, Bytes::kib(64)).value_or(""));
  return live;
}

Result<CarriedNetwork> carry_network(const LiveNetwork& live) {
  STEPPE_TRY_VOID(check_default_routes(live));

  CarriedNetwork carried;
  std::string blocks;
  for (const kernel::NetworkLink& link : live.links) {
    std::vector<LiveAddress> addresses;
    std::ranges::copy_if(live.addresses, std::back_inserter(addresses), [&](const LiveAddress& one) {
      return one.link == link.index && one.origin != LiveAddress::Origin::kTemporary;
    });
    if (addresses.empty()) continue;

    if (is_card(link)) {
      blocks += link_block(live, link, addresses);
      carried.cards.push_back(link.name);
    } else {
      carried.warnings.push_back(std::format("{} is no network card, so its addresses are left out", link.name));
    }
  }
  if (carried.cards.empty())
    return Error(Code::kNotFound, std::format("no network card has an address: {}", kOwnNetwork));

  const std::string resolver = resolver_lines(live.resolver_files);
  if (resolver.empty()) carried.warnings.emplace_back("this system names no name server that the machine could use");

  // On a provider's network, another customer could answer a DHCP request.
  carried.document = std::format("version = 1\nnetwork {{\n  dhcp_on_others = false\n{}{}}}\n", resolver, blocks);
  return carried;
}

}  // namespace steppe::rented
