#pragma once

#include <vector>

#include "agent/client/network/firewall.h"
#include "init/sys/ports/probe_socket.h"

namespace steppe::network {

// Tests which of a bridge's IPv4 traffic the host lets pass, with datagrams between two short-lived namespaces: one on
// the bridge, as a task is, and one that stands for another host. No packet leaves the machine. All calls block.
class BridgeProbe {
 public:
  struct Sockets {
    kernel::ProbeSocket sender, receiver;
  };

  // All three outlive it. Only set_up() and tear_down() use them.
  BridgeProbe(kernel::RouteSocket& host, TaskBridge& bridge, Firewall& firewall)
      : host_(host), bridge_(bridge), firewall_(firewall) {}

  Result<> set_up();
  // Returns at once if everything passes, and after two seconds otherwise.
  std::vector<Traffic> find_blocked() const;
  // Also after a set_up() that failed.
  Result<> tear_down();

 private:
  Result<> set_up_neighbour();

  kernel::RouteSocket& host_;
  TaskBridge& bridge_;
  Firewall& firewall_;
  Attachment task_, neighbour_;
  kernel::IpAddress gateway_;
  Sockets task_sockets_, neighbour_sockets_;
  kernel::ProbeSocket server_;  // stands for the DNS server
};

}  // namespace steppe::network
