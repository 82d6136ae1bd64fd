#include "agent/ingress/order_pace.h"

#include <algorithm>
#include <format>
#include <map>
#include <ranges>
#include <vector>

namespace steppe::ingress {
namespace {

constexpr size_t kOrdersPerWindow = 40;
constexpr int64_t kWindowNs = Duration(std::chrono::days(7)).count();
// A certificate that is issued later than this after the order is a renewal, which the limit exempts.
constexpr int64_t kFirstRenewalNs = Duration(std::chrono::days(28)).count();

// Below a suffix such as co.uk this puts several registered domains together, which only orders more slowly.
std::string_view domain_of(std::string_view host) {
  const size_t last = host.rfind('.');
  return host.substr(host.rfind('.', last - 1) + 1);
}

bool is_paced(const schema::IngressRoute& route) { return !route.device().empty() && !is_private_name(route.host()); }

struct Order {
  int64_t at_ns = 0;
  bool is_open = false;  // The certificate is still to come, so it counts however old it is.
};

// By host. A name that has been served counts as ordered, whoever let it in.
std::map<std::string, Order> earlier_orders(const Rows& before, WallTime now) {
  std::map<std::string, Order> orders;
  for (const schema::IngressRoutes& row : before | std::views::values) {
    for (const schema::IngressRoute& route : row.routes()) {
      const bool is_served = route.state() == route_state::kServed;
      if (route.ordered_ns() == 0 && !is_served) continue;

      Order order{route.ordered_ns() != 0 ? route.ordered_ns() : now.unix_ns};
      const int64_t issued = route.probe().issued_ns();
      if (issued != 0 && issued < order.at_ns + kFirstRenewalNs) order.at_ns = issued;
      order.is_open = route.has_probe() && issued == 0;
      orders.try_emplace(route.host(), order);
    }
  }
  return orders;
}

// `counted` has the ends of the orders that count, the earliest first. `place` is 0 for the first name that waits.
void hold_back(schema::IngressRoute& route, const std::vector<int64_t>& counted, size_t place) {
  const size_t turn = counted.size() - kOrdersPerWindow + place;
  route.set_waits_until_ns(counted[turn % counted.size()] + static_cast<int64_t>(turn / counted.size()) * kWindowNs);
  route.set_state(std::string(route_state::kPending));
  route.set_refusal(
      std::format("it waits for its certificate, since Let's Encrypt's limit leaves the devices of a domain "
                  "{} new ones a week",
                  kOrdersPerWindow));
  route.clear_digest();
}

}  // namespace

bool is_paced_authority(std::string_view acme_directory) {
  return acme_directory.starts_with("https://acme-v02.api.letsencrypt.org/");
}

WaitingNames pace_orders(Rows& rows, const Rows& before, WallTime now) {
  std::vector<schema::IngressRoute*> paced;
  for (schema::IngressRoutes& row : rows | std::views::values) {
    for (schema::IngressRoute& route : *row.mutable_routes()) {
      if (is_paced(route)) paced.push_back(&route);
    }
  }

  std::map<std::string, Order> orders = earlier_orders(before, now);
  std::map<std::string_view, std::vector<int64_t>> counted;  // by domain: when each order ceases to count
  std::set<std::string_view> seen;
  for (const schema::IngressRoute* route : paced) {
    const auto order = orders.find(route->host());
    if (order == orders.end() || !seen.insert(route->host()).second) continue;

    const int64_t end = order->second.at_ns + kWindowNs;
    if (end > now.unix_ns || order->second.is_open) counted[domain_of(route->host())].push_back(end);
  }
  for (std::vector<int64_t>& ends : counted | std::views::values) std::ranges::sort(ends);

  WaitingNames waiting;
  std::map<std::string_view, size_t> queued;
  for (schema::IngressRoute* route : paced) {
    std::vector<int64_t>& ends = counted[domain_of(route->host())];
    const bool is_new = route->state() == route_state::kServed && !orders.contains(route->host());
    if (is_new && ends.size() >= kOrdersPerWindow) {
      hold_back(*route, ends, queued[domain_of(route->host())]++);
      waiting.hosts.insert(route->host());
      const auto next = std::ranges::upper_bound(ends, now.unix_ns);
      if (next != ends.end()) waiting.next = WallTime{std::min(*next, waiting.next ? waiting.next->unix_ns : *next)};
      continue;
    }

    if (is_new) {
      orders[route->host()] = {now.unix_ns};
      ends.push_back(now.unix_ns + kWindowNs);
    }
    if (orders.contains(route->host())) route->set_ordered_ns(orders.at(route->host()).at_ns);
  }
  return waiting;
}

}  // namespace steppe::ingress
