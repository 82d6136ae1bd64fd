#include "init/machine/network/uplink_routes.h"

#include <algorithm>
#include <format>

#include "init/base/text.h"
#include "init/sys/kernel/host_file.h"

namespace steppe::network {
namespace {

constexpr uint32_t kCopyMetric = 1;  // The kernel would turn 0 into 1024 for IPv6.

// Returns 0 if there is no such link.
int index_of(const Observed& observed, std::string_view name) {
  const auto link = std::ranges::find(observed.links, name, &kernel::NetworkLink::name);
  return link == observed.links.end() ? 0 : link->index;
}

bool is_usable(const Observed& observed, std::string_view name) {
  const auto link = std::ranges::find(observed.links, name, &kernel::NetworkLink::name);
  if (link == observed.links.end() || !link->carrier) return false;
  return std::ranges::any_of(observed.routes, [&](const kernel::Route& route) {
    return route.link == link->index && route.destination.length == 0;
  });
}

std::vector<kernel::Route> wanted_copies(const std::vector<UplinkState>& uplinks, const Observed& observed) {
  const int used = index_of(observed, uplink_in_use(uplinks).name);
  if (used == 0) return {};
  const auto has_rival = [&](const kernel::IpPrefix& destination) {
    return std::ranges::any_of(observed.routes, [&](const kernel::Route& route) {
      const auto is_its_link = [&](const UplinkState& one) { return index_of(observed, one.name) == route.link; };
      return route.link != used && route.destination == destination && std::ranges::any_of(uplinks, is_its_link);
    });
  };

  // The kernel lists the routes to one destination by rising metric.
  std::vector<kernel::Route> copies;
  for (const kernel::Route& route : observed.routes) {
    if (route.link != used || std::ranges::contains(copies, route.destination, &kernel::Route::destination)) continue;
    if (route.destination.length != 0 && !has_rival(route.destination)) continue;
    copies.push_back({route.destination, route.gateway, used, kCopyMetric, 0, kUplinkTable});
  }

  // Programs prefer IPv6, and would take another uplink for it. A route by the loopback link refuses them at once.
  const kernel::IpPrefix all_ipv6{.address = {.size = 16}};
  if (has_rival(all_ipv6) && !std::ranges::contains(copies, all_ipv6, &kernel::Route::destination))
    copies.push_back({all_ipv6, {}, index_of(observed, "lo"), kCopyMetric, 0, kUplinkTable});
  return copies;
}

}  // namespace

std::vector<UplinkState> uplink_states(const Settings& settings, const Observed& observed, std::string_view wanted) {
  std::vector<UplinkState> uplinks;
  uplinks.reserve(settings.uplinks.size());
  for (const std::string& name : settings.uplinks)
    uplinks.push_back({name, is_usable(observed, name), std::ranges::contains(settings.metered, name)});

  auto used = std::ranges::find(uplinks, wanted, &UplinkState::name);
  if (used == uplinks.end() || !used->usable) used = std::ranges::find_if(uplinks, &UplinkState::usable);
  if (used != uplinks.end()) used->in_use = true;
  return uplinks;
}

UplinkState uplink_in_use(const std::vector<UplinkState>& uplinks) {
  const auto used = std::ranges::find_if(uplinks, &UplinkState::in_use);
  return used == uplinks.end() ? UplinkState() : *used;
}

std::vector<Action> uplink_actions(const std::vector<UplinkState>& uplinks, const Observed& observed,
                                   const std::vector<kernel::Route>& present) {
  const std::vector<kernel::Route> copies = wanted_copies(uplinks, observed);

  // A new route replaces the one to its destination, so no packet finds the table empty.
  std::vector<Action> actions;
  for (const kernel::Route& route : copies) {
    if (!std::ranges::contains(present, route)) actions.emplace_back(AddRoute{route});
  }
  for (const kernel::Route& route : present) {
    if (!std::ranges::contains(copies, route.destination, &kernel::Route::destination))
      actions.emplace_back(RemoveRoute{route});
  }
  return actions;
}

std::string write_uplinks(const std::vector<UplinkState>& uplinks) {
  std::string text;
  for (const UplinkState& one : uplinks) {
    text += std::format("{}{}{}{}\n", one.name, one.usable ? " usable" : "", one.metered ? " metered" : "",
                        one.in_use ? " in-use" : "");
  }
  return text;
}

std::vector<UplinkState> read_uplinks(std::string_view text) {
  std::vector<UplinkState> uplinks;
  for (const std::string_view line : split(text, '\n')) {
    if (line.empty()) continue;
    uplinks.push_back({std::string(line.substr(0, line.find(' '))), line.contains(" usable"), line.contains(" metered"),
                       line.contains(" in-use")});
  }
  return uplinks;
}

std::vector<UplinkState> published_uplinks(const std::string& root) {
  return read_uplinks(kernel::read_host_file(root + kNetworkFolder + kUplinksFile, Bytes::kib(4)).value_or(""));
}

}  // namespace steppe::network
