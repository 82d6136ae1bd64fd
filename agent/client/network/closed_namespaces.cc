#include "agent/client/network/closed_namespaces.h"

#include <netinet/in.h>
// The kernel's headers leave out the address types that the C library has defined by now.
#include <linux/netfilter.h>

#include <algorithm>
#include <optional>

#include "init/sys/kernel/network_namespace.h"

namespace steppe::network {
namespace {

bool share_a_network(const Membership& one, const Membership& other) {
  return std::ranges::find_first_of(one.networks, other.networks) != one.networks.end();
}

netfilter::Rule rule_from(const kernel::IpAddress& source) {
  netfilter::Rule rule;
  rule.address(netfilter::Side::kSource, {source, static_cast<uint8_t>(source.size * 8)});
  return rule;
}

}  // namespace

netfilter::Batch ClosedNamespaces::filter_of(const Member& member) const {
  using netfilter::Rule;
  netfilter::Batch batch(NFPROTO_INET, "steppe-closed");
  batch.replace_table();
  batch.add_chain("unasked");
  batch.add_rule("unasked", Rule().protocol(IPPROTO_ICMPV6).accept());  // Neighbour discovery is not tracked.

  for (const auto& [id, peer] : members_) {
    for (const kernel::IpAddress& address : {peer.ipv4, peer.ipv6}) {
      if (address.size != 0 && share_a_network(peer.spec.member, member.spec.member))
        batch.add_rule("unasked", rule_from(address).accept());
    }
  }
  for (const PortMap& port : member.spec.ports) {
    for (const uint8_t protocol : {IPPROTO_TCP, IPPROTO_UDP})
      batch.add_rule("unasked", Rule().protocol(protocol).to_port(port.to).accept());
  }
  for (const uint16_t port : member.spec.member.checked_ports) {
    for (const kernel::IpAddress& gateway : gateways_)
      batch.add_rule("unasked", rule_from(gateway).tcp().to_port(port).accept());
  }
  batch.add_rule("unasked", Rule().drop());

  batch.add_base_chain("input", "filter", NF_INET_LOCAL_IN, 0);
  batch.add_rule(
      "input",
      Rule().interface(netfilter::Side::kSource, netfilter::Is::kEqual, kInterface).unrelated().jump("unasked"));
  return batch;
}

Result<> ClosedNamespaces::rewrite_peers_of(const Membership& member) {
  Result<> all;
  for (auto& [id, peer] : members_) {
    if (!share_a_network(peer.spec.member, member)) continue;
    Result<> written = peer.filter.commit(filter_of(peer)).wrap("the filter of " + id);
    if (!written.ok()) all = std::move(written);
  }
  return all;
}

Result<> ClosedNamespaces::note(const Attachment& attachment) {
  return kernel::in_network_namespace(attachment.space, [&]() -> Result<> {
    STEPPE_TRY(netfilter::Netfilter filter, netfilter::Netfilter::open());
    members_.insert_or_assign(attachment.spec.id,
                              Member{attachment.spec, attachment.ipv4, attachment.ipv6, std::move(filter)});
    return {};
  });
}

Result<> ClosedNamespaces::rewrite_all() {
  for (auto& [id, member] : members_) STEPPE_TRY_VOID(member.filter.commit(filter_of(member)));
  return {};
}

Result<> ClosedNamespaces::add(const Attachment& attachment) {
  STEPPE_TRY_VOID(note(attachment));
  return rewrite_peers_of(attachment.spec.member);
}

Result<> ClosedNamespaces::remove(const Attachment& attachment) {
  if (members_.erase(attachment.spec.id) == 0) return {};

  const std::string& role = attachment.spec.member.role;
  std::erase_if(freed_, [&](const auto& entry) { return entry.second.spec.member.role == role; });
  Attachment& freed = freed_[attachment.ipv4.bytes];
  freed.spec.member.role = role;
  freed.ipv4 = attachment.ipv4;
  freed.ipv6 = attachment.ipv6;
  return rewrite_peers_of(attachment.spec.member);
}

const Attachment* ClosedNamespaces::last_of(const std::string& role) const {
  const auto found =
      std::ranges::find_if(freed_, [&](const auto& entry) { return entry.second.spec.member.role == role; });
  return found == freed_.end() ? nullptr : &found->second;
}

}  // namespace steppe::network
