#pragma once

#include <map>
#include <string>
#include <vector>

#include "agent/client/network/attachment.h"
#include "init/sys/netfilter/nftables.h"

namespace steppe::network {

// Keeps an input filter in each namespace with a Membership. The filter is inside the namespace, so it lasts while the
// agent is down, and no reload of the host's firewall removes it. It goes by source addresses, which a task can forge
// only with CAP_NET_RAW or CAP_NET_ADMIN. Calls block. One thread at a time.
class ClosedNamespaces {
 public:
  // `gateways` are the host's addresses on the bridge.
  explicit ClosedNamespaces(std::vector<kernel::IpAddress> gateways) : gateways_(std::move(gateways)) {}

  // Closes a namespace that has its addresses, and opens its peers to it. Call it before the namespace has a link.
  Result<> add(const Attachment& attachment);
  // Closes its peers to its addresses. Call it before those are given out again.
  Result<> remove(const Attachment& attachment);

  // After an agent's start: note() each namespace, and then write all filters.
  Result<> note(const Attachment& attachment);
  Result<> rewrite_all();

  // The addresses that the last namespace of this role had, as an Attachment with only those. Null: none is known.
  const Attachment* last_of(const std::string& role) const;

 private:
  struct Member {
    Spec spec;
    kernel::IpAddress ipv4, ipv6;
    netfilter::Netfilter filter;
    bool is_written = false;  // its filter has all its peers, so that a change of them suffices
  };
  enum class Peer : uint8_t { kAdded, kRemoved };

  netfilter::Batch filter_of(const Member& member) const;
  void add_output_filter(netfilter::Batch& batch) const;
  Result<> rewrite(Member& member);
  Result<> update_peers_of(const Attachment& changed, Peer change);

  const std::vector<kernel::IpAddress> gateways_;
  std::map<std::string, Member> members_;  // by id
  std::map<std::array<uint8_t, 16>, Attachment> freed_;  // by IPv4 address, so the subnet bounds it
};

}  // namespace steppe::network
