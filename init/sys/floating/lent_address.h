#pragma once

#include <chrono>
#include <vector>

#include "init/sys/kernel/rtnetlink.h"

// An address at which the host answers, but which is not its own. RouteSocket::addresses() leaves it out.
//
// It has a full-length prefix and no route, so it is no secondary of the link's address and outlasts a new DHCP lease.
// The kernel never chooses it as a source towards another host: IPv4's has host scope, and IPv6's is deprecated
// (RFC 4862 section 5.5.4). Calls block, and changes need CAP_NET_ADMIN.
namespace steppe::kernel {

// Adds it or renews it. The kernel removes it after `lifetime`. The caller has checked for duplicates.
Result<> lend_address(int link, const IpAddress& address, std::chrono::seconds lifetime);

// Returns the indexes of the links that have it as a lent address.
Result<std::vector<int>> links_with_lent(const IpAddress& address);

// Removes it from all of them.
Result<> withdraw_lent(const IpAddress& address);

}  // namespace steppe::kernel
