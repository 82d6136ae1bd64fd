#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "agent/client/network/attachment.h"

namespace steppe::schema {
class PortGuardRecord;
}

// Decides what a node's filter of private ports must hold. Pure.
namespace steppe::network {

// A network namespace on one of the node's bridges.
struct GuardLink {
  Spec spec;
  std::string veth;
  std::vector<kernel::IpAddress> addresses;
};

struct GuardPlan {
  // A port that a floating address has under another number than the node.
  using Floating = std::pair<kernel::IpAddress, uint16_t>;
  // Where a private port is mapped to.
  struct Inside {
    std::string veth;
    std::vector<kernel::IpAddress> addresses;
    uint16_t port = 0;
    std::vector<std::string> peer_veths;  // of the namespaces that share a network with it
    bool operator==(const Inside&) const = default;
  };
  struct Port {
    uint16_t number = 0;
    bool is_for_ingress = false;
    uint32_t pass = 0;
    std::vector<Inside> inside = {};
    bool admits_host = false;  // all programs on the host's network
    std::optional<Floating> floating = {};
    bool operator==(const Port&) const = default;
  };

  std::vector<Port> ports;
  std::vector<Floating> exempt;  // They only share their number with a private port of the node.
  std::vector<std::pair<std::string, kernel::IpAddress>> ingress;  // its links and addresses on this node
  std::vector<kernel::IpAddress> members, guarding, unmarked;
  bool is_unmarked_here = false;
  bool removes_marks = false;  // Other nodes trust this one's marks.

  bool filters() const { return !ports.empty() || !ingress.empty(); }
  bool operator==(const GuardPlan&) const = default;
};

// Until the record has rules, the ports of routes are closed. `links` are by their ids.
GuardPlan plan_guard(const schema::PortGuardRecord& record, const std::map<std::string, GuardLink>& links);

// The SO_PRIORITY with which the agent reaches the ports of that allocation. Setting it needs CAP_NET_ADMIN or
// CAP_NET_RAW, and unlike a firewall mark it changes no route.
uint32_t pass_of(std::string_view alloc_id);

}  // namespace steppe::network
