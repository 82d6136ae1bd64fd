#include "agent/client/network/closed_namespaces.h"

#include <netinet/in.h>
// The kernel's headers leave out the address types that the C library has defined by now.
#include <linux/netfilter.h>

#include <algorithm>
#include <optional>

#include "init/sys/kernel/network_namespace.h"

namespace steppe::network {
namespace {

constexpr const char* kClosedTable = "steppe-closed";
constexpr uint8_t kPeerAddressSizes[] = {4, 16};

std::string peer_set(uint8_t address_size) { return address_size == 4 ? "peers4" : "peers6"; }

bool share_a_network(const Membership& one, const Membership& other) {
  return std::ranges::find_first_of(one.networks, other.networks) != one.networks.end();
}

netfilter::Rule rule_from(const kernel::IpAddress& source) {
  netfilter::Rule rule;
  rule.address(netfilter::Side::kSource, {source, static_cast<uint8_t>(source.size * 8)});
  return rule;
}

netfilter::Rule rule_to(const kernel::IpAddress& destination) {
  netfilter::Rule rule;
  rule.address(netfilter::Side::kDestination, {destination, static_cast<uint8_t>(destination.size * 8)});
  return rule;
}

// Sends queries for Docker's name server to the node's. No socket is bound, so a task can still listen on port 53.
netfilter::Batch name_server_table(const kernel::IpAddress& gateway) {
  using netfilter::Is, netfilter::Rule, netfilter::Side;
  constexpr kernel::IpAddress kDockerNameServer{4, {127, 0, 0, 11}};
  constexpr kernel::IpPrefix kOwnLoopback{{4, {127}}, 8};
  constexpr uint16_t kNamePort = 53;
  constexpr int32_t kRawPriority = -300, kDnatPriority = -100, kSnatPriority = 100;

  netfilter::Batch batch(NFPROTO_INET, "steppe-names");
  batch.replace_table();
  const netfilter::PortTable server{"server", 4, true};
  batch.add_port_table(server);
  for (const uint8_t protocol : {IPPROTO_TCP, IPPROTO_UDP})
    batch.add_entry(server.name, {kDockerNameServer, protocol, kNamePort, gateway, kNamePort});

  batch.add_base_chain("output", "nat", NF_INET_LOCAL_OUT, kDnatPriority);
  batch.add_rule("output", Rule().translate_by(server));
  batch.add_base_chain("postrouting", "nat", NF_INET_POST_ROUTING, kSnatPriority);
  batch.add_rule(
      "postrouting",
      Rule().interface(Side::kDestination, Is::kEqual, kInterface).address(Side::kSource, kOwnLoopback).masquerade());

  // route_localnet would open the task's loopback listeners to its neighbours.
  batch.add_base_chain("guard", "filter", NF_INET_PRE_ROUTING, kRawPriority);
  for (const Side side : {Side::kSource, Side::kDestination})
    batch.add_rule("guard", Rule().interface(Side::kSource, Is::kEqual, kInterface).address(side, kOwnLoopback).drop());
  return batch;
}

}  // namespace

void ClosedNamespaces::add_output_filter(netfilter::Batch& batch) const {
  using netfilter::Rule;
  constexpr kernel::IpPrefix kLinkLocal{{16, {0xfe, 0x80}}, 10}, kLinkMulticast{{16, {0xff, 0x02}}, 16};
  batch.add_chain("opened");
  for (const kernel::IpPrefix& near : {kLinkLocal, kLinkMulticast})
    batch.add_rule("opened", Rule().address(netfilter::Side::kDestination, near).protocol(IPPROTO_ICMPV6).accept());

  for (const kernel::IpAddress& gateway : gateways_) batch.add_rule("opened", rule_to(gateway).accept());
  for (const uint8_t size : kPeerAddressSizes)
    batch.add_rule("opened", Rule().address_in(netfilter::Side::kDestination, peer_set(size), size).accept());
  batch.add_rule("opened", Rule().drop());

  batch.add_base_chain("output", "filter", NF_INET_LOCAL_OUT, 0);
  batch.add_rule(
      "output",
      Rule().interface(netfilter::Side::kDestination, netfilter::Is::kEqual, kInterface).unrelated().jump("opened"));
}

netfilter::Batch ClosedNamespaces::filter_of(const Member& member) const {
  using netfilter::Rule;
  netfilter::Batch batch(NFPROTO_INET, kClosedTable);
  batch.replace_table();
  batch.add_chain("unasked");
  batch.add_rule("unasked", Rule().protocol(IPPROTO_ICMPV6).accept());  // Neighbour discovery is not tracked.

  std::vector<kernel::IpAddress> peers;
  for (const auto& [id, peer] : members_) {
    if (share_a_network(peer.spec.member, member.spec.member)) peers.insert(peers.end(), {peer.ipv4, peer.ipv6});
  }
  for (const uint8_t size : kPeerAddressSizes) {
    batch.add_address_set(peer_set(size), size, peers);
    batch.add_rule("unasked", Rule().source_in(peer_set(size), size).accept());
  }

  for (const PortMap& port : member.spec.ports) {
    for (const uint8_t protocol : {IPPROTO_TCP, IPPROTO_UDP}) {
      Rule rule = port.is_local ? rule_from(gateways_.front()) : Rule();
      if (port.carries(protocol)) batch.add_rule("unasked", rule.protocol(protocol).to_port(port.to).accept());
    }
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
  if (member.spec.member.is_internal) add_output_filter(batch);
  return batch;
}

Result<> ClosedNamespaces::rewrite(Member& member) {
  Result<> written = member.filter.commit(filter_of(member)).wrap("the filter of " + member.spec.id);
  member.is_written = written.ok();
  return written;
}

// Rewriting each filter for each new peer would take time in the cube of their number.
Result<> ClosedNamespaces::update_peers_of(const Attachment& changed, Peer change) {
  netfilter::Batch batch(NFPROTO_INET, kClosedTable);
  for (const kernel::IpAddress& address : {changed.ipv4, changed.ipv6}) {
    if (address.size == 0) continue;
    if (change == Peer::kAdded) batch.add_address(peer_set(address.size), address);
    else batch.remove_address(peer_set(address.size), address);
  }

  Result<> all;
  for (auto& [id, peer] : members_) {
    if (!share_a_network(peer.spec.member, changed.spec.member)) continue;
    if (peer.is_written && peer.filter.commit(batch).ok()) continue;
    if (Result<> written = rewrite(peer); !written.ok()) all = std::move(written);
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
  for (auto& [id, member] : members_) STEPPE_TRY_VOID(rewrite(member));
  return {};
}

Result<> ClosedNamespaces::add(const Attachment& attachment) {
  STEPPE_TRY_VOID(note(attachment));
  if (attachment.spec.member.is_like_docker)
    STEPPE_TRY_VOID(members_.at(attachment.spec.id).filter.commit(name_server_table(gateways_.front())));
  return update_peers_of(attachment, Peer::kAdded);
}

Result<> ClosedNamespaces::remove(const Attachment& attachment) {
  if (members_.erase(attachment.spec.id) == 0) return {};

  const std::string& role = attachment.spec.member.role;
  std::erase_if(freed_, [&](const auto& entry) { return entry.second.spec.member.role == role; });
  Attachment& freed = freed_[attachment.ipv4.bytes];
  freed.spec.member.role = role;
  freed.ipv4 = attachment.ipv4;
  freed.ipv6 = attachment.ipv6;
  return update_peers_of(attachment, Peer::kRemoved);
}

const Attachment* ClosedNamespaces::last_of(const std::string& role) const {
  const auto found =
      std::ranges::find_if(freed_, [&](const auto& entry) { return entry.second.spec.member.role == role; });
  return found == freed_.end() ? nullptr : &found->second;
}

}  // namespace steppe::network
