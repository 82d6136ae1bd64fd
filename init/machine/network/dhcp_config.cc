#include "init/machine/network/dhcp_config.h"

#include <algorithm>
#include <format>

#include "init/base/text.h"
#include "init/machine/network/lease.h"
#include "init/sys/kernel/beneath.h"

namespace steppe::network {
namespace {

bool is_plain(std::string_view name) {
  return !name.empty() && name.size() < 16 && std::ranges::all_of(name, [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '.' || c == '-' || c == '_';
  });
}

}  // namespace

std::string dhcp_config(const std::vector<std::string>& links, std::string_view host_name, Probing probing) {
  std::vector<std::string> plain;
  std::ranges::copy_if(links, std::back_inserter(plain), is_plain);
  std::string out = "script \"\"\n";
  out += plain.empty() ? "denyinterfaces *\n" : std::format("allowinterfaces {}\n", join(plain, " "));
  if (is_host_name(host_name)) out += std::format("hostname {}\n", host_name);
  out +=
      "nodev\n"                         // no device manager is waited for: what is named here is there
      "clientid\n"                      // the card's address: the same client at each start, under each slot and kernel
      "persistent\n"                    // addresses stay when it is started anew
      "nodelay\n"                       // no wait of up to a second before the first question
      "timeout 0\n"                     // it never gives up: cables are plugged in later
      "slaac hwaddr\n"
      "require dhcp_server_identifier\n"
      "option domain_name_servers, domain_name, domain_search, classless_static_routes, interface_mtu, ntp_servers, host_name\n"
      "option dhcp6_name_servers, dhcp6_domain_search, dhcp6_sntp_servers, dhcp6_ntp_server, dhcp6_fqdn\n";
  return out + (probing == Probing::kYes ? "noipv4ll\n" : "noarp\n");  // an address of nobody's network helps nobody
}

std::string without_announced_mtu(const std::set<std::string>& links) {
  std::string out;
  for (const std::string& link : links) {
    if (is_plain(link)) out += std::format("interface {}\nnooption interface_mtu\n", link);
  }
  return out;
}

std::string client_duid(const Settings& settings, const Observed& observed, const std::string& own_card) {
  constexpr size_t kEthernetAddress = 17;
  std::string card;
  for (const kernel::NetworkLink& link : observed.links) {
    const std::string& address = link.permanent_address.empty() ? link.address : link.permanent_address;
    const bool device = !link.loopback && (link.kind.empty() || link.kind == settings.device_kind);
    if (device && address.size() == kEthernetAddress && (card.empty() || address < card)) card = address;
  }
  if (!own_card.empty()) card = own_card;
  return card.empty() ? card : "00:03:00:01:" + card;
}

Result<> keep_client_duid(const std::string& state, std::string_view duid) {
  STEPPE_TRY(const kernel::Beneath directory, kernel::Beneath::at(state));
  if (duid.empty() || directory.stat("duid").ok()) return {};
  return directory.write("duid", as_bytes(std::format("{}\n", duid)), 0640);
}

std::vector<Action> given_up_leases(const std::vector<Lease>& leases, const std::vector<std::string>& links, const Observed& observed) {
  std::vector<Action> routes, addresses;
  for (const kernel::NetworkLink& link : observed.links) {
    const auto of_link = [&](const Lease& lease) { return lease.link == link.name; };
    if (std::ranges::contains(links, link.name) || std::ranges::none_of(leases, of_link)) continue;
    for (const kernel::Route& route : observed.routes) {
      if (route.link == link.index && route.destination.length == 0 && route.gateway.size != 0) routes.emplace_back(RemoveRoute{route});
    }
    for (const kernel::LinkAddress& have : observed.addresses) {
      const auto gave = [&](const Lease& lease) { return of_link(lease) && std::ranges::contains(lease.addresses, have.prefix.address); };
      if (have.link == link.index && std::ranges::any_of(leases, gave)) addresses.emplace_back(RemoveAddress{link.index, have.prefix});
    }
  }
  // First the routes: with an address the kernel takes those that start from it.
  routes.insert(routes.end(), addresses.begin(), addresses.end());
  return routes;
}

}  // namespace steppe::network
