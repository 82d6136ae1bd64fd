#include "agent/client/network/removal.h"

#include <netinet/in.h>
// The kernel's headers leave out the address types that the C library has defined by now.
#include <linux/netfilter.h>

#include <algorithm>

#include "agent/client/network/firewall.h"
#include "agent/client/network/forwarding.h"
#include "agent/client/network/port_guard.h"
#include "init/sys/kernel/network_namespace.h"

namespace steppe::network {
namespace {

bool is_agents_bridge(const kernel::NetworkLink& bridge, const std::vector<kernel::NetworkLink>& links) {
  return bridge.kind == "bridge" && std::ranges::none_of(links, [&](const kernel::NetworkLink& link) {
           return link.master == bridge.index && !link.name.starts_with("vethst");
         });
}

}  // namespace

Result<> remove_from_host(const std::string& group_bridge, const std::string& container_bridge) {
  const std::vector<std::string> names{group_bridge, container_bridge};
  std::vector<kernel::Fd> claims;
  for (const std::string& name : names) {
    auto claim = kernel::claim_name("steppe/bridge/" + name);
    if (!claim.ok() && claim.error().code() == Code::kExists) return {};
    STEPPE_TRY(claims.emplace_back(), std::move(claim));
  }

  // The bridges go first, because the table guards the host's loopback listeners against them.
  STEPPE_TRY(kernel::RouteSocket host, kernel::RouteSocket::open());
  STEPPE_TRY(const std::vector<kernel::NetworkLink> links, host.links());
  for (const kernel::NetworkLink& link : links) {
    if (std::ranges::contains(names, link.name) && is_agents_bridge(link, links))
      STEPPE_TRY_VOID(host.remove_link(link.index));
  }

  // An agent that could not use nftables has written nothing there.
  auto socket = netfilter::Netfilter::open();
  if (!socket.ok() || !socket->chains().ok()) return {};

  STEPPE_TRY_VOID(release_forwarding(host, *socket));
  STEPPE_TRY_VOID(close_host_rules(*socket, names));
  STEPPE_TRY_VOID(remove_guard_tables(*socket, guard_table_name(group_bridge)));
  netfilter::Batch batch(NFPROTO_INET, table_name(group_bridge));
  batch.remove_table();
  return socket->commit(std::move(batch));
}

}  // namespace steppe::network
