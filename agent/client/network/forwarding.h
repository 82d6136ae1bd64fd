#pragma once

#include <cstdint>
#include <optional>

#include "init/sys/kernel/rtnetlink.h"
#include "init/sys/netfilter/nftables.h"

// IP forwarding that an agent has turned on serves only the agents' bridges (decision 0520).
//
// The kernel forwards at any value of its switch but 0. An agent writes 2, and a table drops all other forwarded packets
// for as long as the switch has that value. Whoever wants a router writes 1, as dockerd, libvirt and VPNs do. The table
// follows from the kernel's state alone, so all agents of a host write the same one. All calls block.
namespace steppe::network {

enum class IpFamily : uint8_t { kIpv4, kIpv6 };

// Leaves forwarding that is on as it is.
Result<> turn_on_forwarding(kernel::RouteSocket& host, IpFamily family);
// Turns off what an agent has turned on, unless another agent's bridge is left.
Result<> release_forwarding(kernel::RouteSocket& host, netfilter::Netfilter& socket);
// For a new network namespace, which inherits the host's value: its programs may compare that with 1.
void normalize_inherited_forwarding();

// Keeps the table in step with the switches and the host's bridges. One thread at a time.
class ForwardingFilter {
 public:
  Result<> update();
  bool is_active() const { return is_active_; }  // update() should be repeated

 private:
  std::optional<kernel::RouteSocket> host_;
  std::optional<netfilter::Netfilter> socket_;
  bool is_active_ = false, has_looked_ = false;
};

}  // namespace steppe::network
