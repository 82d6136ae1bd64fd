#pragma once

#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "init/machine/network/lease.h"
#include "init/machine/network/network_plan.h"

namespace steppe::network {

// Whether dhcpcd looks if an address is another machine's before it takes it, and declines it then (RFC 5227). That takes up to 7 s.
enum class Probing : uint8_t { kNo, kYes };

// The configuration file of dhcpcd(8) for exactly these links, which it serves side by side. It sets addresses and routes
// itself; no script of anybody's runs, what else a lease says is asked for with `dhcpcd -U` (lease.h). `host_name` is told to
// the servers; "": none. Names that hold more than letters, digits, '.', '-' and '_' are left out: they would be another
// setting of the file.
std::string dhcp_config(const std::vector<std::string>& links, std::string_view host_name, Probing probing = Probing::kNo);
// The end of that file, by which dhcpcd ignores the MTU of the leases of these links.
std::string without_announced_mtu(const std::set<std::string>& links);

// Where dhcpcd has its files. A machine keeps them in memory.
inline constexpr const char* kDhcpState = "/var/lib/dhcpcd";

// What the machine is to servers of DHCPv6 (a DUID-LL, RFC 8415 section 11.4), as "00:03:00:01:02:00:5e:10:00:01": of the
// card with the lowest address, so that it is the same at each start. "" without one. Pure.
// `own_card` takes the place of the lowest address, unless it is empty.
std::string client_duid(const Settings& settings, const Observed& observed, const std::string& own_card = "");

// Puts it where dhcpcd looks for it, which else makes one up of the time: another client at each start. One that is there
// stays, whatever cards come later.
Result<> keep_client_duid(const std::string& state, std::string_view duid);

// What leases put on links of which no address is asked for any more, and dhcpcd leaves there when it ends: their addresses,
// and default routes, of which next_actions() brings back those that are wanted. Pure.
std::vector<Action> given_up_leases(const std::vector<Lease>& leases, const std::vector<std::string>& links, const Observed& observed);

}  // namespace steppe::network
