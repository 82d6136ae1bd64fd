#include "init/machine/network/address_check.h"

#include <algorithm>
#include <vector>

#include "init/io/wait.h"
#include "init/sys/kernel/arp_socket.h"

namespace steppe::network {
namespace {

constexpr int kArpProbes = 3;
constexpr Duration kArpProbePause = std::chrono::milliseconds(200);
constexpr int kMostArpPackets = 4096;  // after one probe

}  // namespace

io::Task<Result<std::string>> other_holder(io::Loop& loop, Observed observed, kernel::LinkAddress address,
                                           std::stop_token stop) {
  STEPPE_CO_TRY(kernel::ArpSocket socket, kernel::ArpSocket::open(address.link));
  std::vector<kernel::IpAddress> asked{address.prefix.address};
  for (const kernel::Route& route : observed.routes) {
    if (route.link == address.link && route.gateway.size == 4 && !std::ranges::contains(asked, route.gateway))
      asked.push_back(route.gateway);
  }
  std::vector<std::string> holders, harmless;
  for (const kernel::NetworkLink& link : observed.links)
    harmless.insert(harmless.end(), {link.address, link.permanent_address});
  for (int probe = 0; probe < kArpProbes; ++probe) {
    for (const kernel::IpAddress& one : asked) STEPPE_CO_TRY_VOID(socket.probe(one));
    STEPPE_CO_TRY_VOID(co_await io::sleep_for(loop, kArpProbePause, stop));
    for (int packet = 0; packet < kMostArpPackets; ++packet) {
      const Result<kernel::ArpSocket::Claim> claim = socket.next();
      if (!claim.ok() && claim.error().code() != Code::kCorrupt) break;
      if (claim.ok() && std::ranges::contains(asked, claim->address))
        (claim->address == asked.front() ? holders : harmless).push_back(claim->card);
    }
  }
  for (const std::string& card : holders) {
    if (!std::ranges::contains(harmless, card)) co_return card;
  }
  co_return std::string();
}

io::Task<bool> gateway_answers(io::Loop& loop, std::stop_token stop) {
  Result<kernel::RouteSocket> kernel = kernel::RouteSocket::open();
  if (!kernel.ok()) co_return false;

  const std::vector<kernel::Route> routes = kernel->routes().value_or(std::vector<kernel::Route>());
  for (const kernel::Route& route : routes) {
    if (route.destination.length != 0 || route.gateway.size != 4) continue;
    const Result<std::string> card = co_await other_holder(loop, {}, {route.link, {route.gateway, 32}}, stop);
    if (card.ok() && !card->empty()) co_return true;
  }
  co_return false;
}

}  // namespace steppe::network
