#include "agent/client/network/firewall.h"

#include <netinet/in.h>
// The kernel's headers leave out the address types that the C library has defined by now.
#include <linux/netfilter.h>

#include <algorithm>
#include <format>

#include "init/base/or_default.h"
#include "init/sys/ports/host_port.h"

namespace steppe::network {
namespace {

using netfilter::Batch;
using netfilter::Is;
using netfilter::PortTable;
using netfilter::Rule;
using netfilter::Side;

constexpr uint32_t kDnsProcessUser = 65533;  // as in agent/services/catalog/dns/dns_main.cc
constexpr int32_t kBeforeTracking = -300, kDestinationNat = -100, kFilter = 0, kSourceNat = 100;
constexpr kernel::IpPrefix kLoopback4{{4, {127}}, 8};
constexpr kernel::IpPrefix kLoopback6{{16, {0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1}}, 128};
constexpr const char* kRedirects = "redirects";

PortTable port_table(uint8_t address_size, bool by_address) {
  return {std::format("{}{}", by_address ? "address_ports" : "ports", address_size == 4 ? 4 : 6), address_size,
          by_address};
}

void add_port_chains(Batch& batch) {
  batch.add_chain("ports");
  for (const bool by_address : {true, false}) {
    for (const uint8_t size : {4, 16}) {
      batch.add_port_table(port_table(size, by_address));
      batch.add_rule("ports", Rule().translate_by(port_table(size, by_address)));
    }
  }
  // A neighbour can send a frame for 127.0.0.1. Untranslated, the kernel drops it.
  batch.add_base_chain("prerouting", "nat", NF_INET_PRE_ROUTING, kDestinationNat);
  batch.add_rule("prerouting", Rule().address(Side::kDestination, kLoopback4).accept());
  const PortTable redirects{kRedirects, 4, true};
  batch.add_port_table(redirects);
  batch.add_rule("prerouting", Rule().translate_by(redirects));
  batch.add_rule("prerouting", Rule().to_this_host().jump("ports"));
  // Nothing from ::1 can leave the host: a client that is refused there tries 127.0.0.1, and one that is ignored waits.
  batch.add_base_chain("output", "nat", NF_INET_LOCAL_OUT, kDestinationNat);
  batch.add_rule("output", Rule().address(Side::kDestination, kLoopback6).accept());
  // The DNS process and the agent's probe must reach a name server that the host runs behind a redirect.
  batch.add_chain("own_queries");
  batch.add_rule("own_queries", Rule().sent_by(kDnsProcessUser).leave());
  batch.add_rule("own_queries", Rule().address(Side::kSource, {kLoopbackNameServer, 32}).leave());
  batch.add_rule("own_queries", Rule().translate_by(redirects));
  batch.add_rule("output", Rule().jump("own_queries"));
  batch.add_rule("output", Rule().address(Side::kDestination, {kLoopbackNameServer, 32}).accept());
  batch.add_rule("output", Rule().to_this_host().jump("ports"));
}

void add_bridge_rules(Batch& batch, const BridgeSettings& bridge, const std::vector<BridgeSettings>& all) {
  const auto from = [&] { return Rule().interface(Side::kSource, Is::kEqual, bridge.name); };
  const auto to = [&](Is is) { return Rule().interface(Side::kDestination, is, bridge.name); };
  // route_localnet would let these in (CVE-2020-8558). Answers to the host get such an address only later.
  for (const Side side : {Side::kSource, Side::kDestination})
    batch.add_rule("guard", from().address(side, kLoopback4).drop());
  batch.add_rule("postrouting", to(Is::kEqual).address(Side::kSource, kLoopback4).masquerade());
  for (const kernel::IpPrefix& subnet : {bridge.ipv4, bridge.ipv6}) {
    if (subnet.address.size == 0) continue;
    batch.add_rule("postrouting", to(Is::kNotEqual).address(Side::kSource, subnet).masquerade());
    // The answer to a neighbour that came by a mapped port must go back through the host.
    batch.add_rule("postrouting", Rule().address(Side::kSource, subnet).translated(Is::kEqual).masquerade());
  }
  if (bridge.routable) return;
  Rule unasked = to(Is::kEqual);
  for (const BridgeSettings& own : all) unasked.interface(Side::kSource, Is::kNotEqual, own.name);
  batch.add_rule("forward", unasked.unrelated().translated(Is::kNotEqual).drop());
}

}  // namespace

void Firewall::drop_entry(const Key& key, Batch& batch) {
  if (const auto old = ports_.extract(key)) batch.remove_entry(std::get<0>(key), old.mapped().entry);
}

void Firewall::put_entry(const Key& key, Mapped mapped, Batch& batch) {
  drop_entry(key, batch);
  batch.add_entry(std::get<0>(key), mapped.entry);
  ports_[key] = std::move(mapped);
}

void Firewall::change(const Attachment& attachment, bool add, Batch& batch) {
  for (const PortMap& port : attachment.spec.ports) {
    for (const kernel::IpAddress& to : {attachment.ipv4, attachment.ipv6}) {
      if (to.size == 0 || (port.host.size != 0 && port.host.size != to.size)) continue;
      const std::string table = port_table(to.size, port.host.size != 0).name;
      changed_.insert(port.port);

      for (const uint8_t protocol : {IPPROTO_TCP, IPPROTO_UDP}) {
        const Key key{table, port.host.bytes, port.port, protocol};
        const bool is_anothers = ports_.contains(key) && ports_.at(key).owner != attachment.spec.id;
        if (!port.carries(protocol) || (is_anothers && (!add || port.is_borrowed))) continue;

        if (add) put_entry(key, {attachment.spec.id, {port.host, protocol, port.port, to, port.to}}, batch);
        else drop_entry(key, batch);
      }
    }
  }
}

Result<> Firewall::commit_or_rewrite(Batch batch) {
  return socket_.commit(std::move(batch)).ok() ? Result<>() : rewrite();
}

Result<> Firewall::map_ports(const Attachment& attachment) {
  if (note_ipv6_use(bridges_, attachment)) {
    STEPPE_TRY_VOID(rewrite());
    STEPPE_TRY(host_rules_, open_host_rules(socket_, bridges_));
  }

  Batch batch(NFPROTO_INET, table_);
  change(attachment, true, batch);
  return commit_or_rewrite(std::move(batch));
}

Result<> Firewall::unmap_ports(const Attachment& attachment) {
  Batch batch(NFPROTO_INET, table_);
  change(attachment, false, batch);
  return commit_or_rewrite(std::move(batch));
}

void Firewall::note_ports(const Attachment& attachment) {
  note_ipv6_use(bridges_, attachment);
  Batch unsent(NFPROTO_INET, table_);
  change(attachment, true, unsent);
  changed_.clear();  // their flows go where they should
}

Result<> Firewall::redirect(const PortMap& port) {
  const auto old = ports_.find({kRedirects, port.host.bytes, port.port, IPPROTO_UDP});
  if (old != ports_.end() && old->second.entry.to_port == port.to) return {};

  Batch batch(NFPROTO_INET, table_);
  for (const uint8_t protocol : {IPPROTO_TCP, IPPROTO_UDP}) {
    const Key key{kRedirects, port.host.bytes, port.port, protocol};
    if (port.to == 0) drop_entry(key, batch);
    else put_entry(key, {"", {port.host, protocol, port.port, port.host, port.to}}, batch);
  }
  changed_.insert(port.port);
  return commit_or_rewrite(std::move(batch));
}

void Firewall::adopt_redirects() {
  for (const netfilter::PortEntry& entry : or_default(socket_.entries(NFPROTO_INET, table_, kRedirects))) {
    if (kernel::find_listeners({entry.to, entry.to_port}).empty()) continue;
    ports_[{kRedirects, entry.address.bytes, entry.port, entry.protocol}].entry = entry;
  }
}

Result<std::vector<uint64_t>> Firewall::read_handles() {
  STEPPE_TRY(const uint64_t table, socket_.table_handle(NFPROTO_INET, table_));
  STEPPE_TRY(const auto rules, socket_.rules(NFPROTO_INET, table_));

  std::vector<uint64_t> handles = {table};
  for (const netfilter::ListedRule& rule : rules) handles.push_back(rule.handle);
  return handles;
}

Result<> Firewall::rewrite() {
  Batch batch(NFPROTO_INET, table_);
  batch.replace_table();
  add_port_chains(batch);
  batch.add_base_chain("guard", "filter", NF_INET_PRE_ROUTING, kBeforeTracking);
  batch.add_base_chain("forward", "filter", NF_INET_FORWARD, kFilter);
  batch.add_base_chain("postrouting", "nat", NF_INET_POST_ROUTING, kSourceNat);
  // A redirected query of the host keeps its source, by which the DNS process knows it as local.
  batch.add_rule("postrouting", Rule().interface(Side::kDestination, Is::kEqual, "lo").accept());
  for (const BridgeSettings& bridge : bridges_) add_bridge_rules(batch, bridge, bridges_);
  for (const auto& [key, mapped] : ports_) batch.add_entry(std::get<0>(key), mapped.entry);
  STEPPE_TRY_VOID(socket_.commit(std::move(batch)));

  STEPPE_TRY(handles_, read_handles());
  return {};
}

Result<bool> Firewall::repair() {
  STEPPE_TRY(const uint32_t generation, socket_.foreign_generation());
  if (generation == repaired_generation_) return false;

  STEPPE_TRY(const std::vector<uint64_t> handles, read_handles());
  const bool replaced = handles != handles_ || handles.front() == 0;
  if (replaced) {
    STEPPE_TRY_VOID(rewrite());
    // UDP flows that began meanwhile were translated wrongly, or not at all.
    for (const auto& [key, mapped] : ports_) changed_.insert(mapped.entry.port);
  }

  STEPPE_TRY(host_rules_, open_host_rules(socket_, bridges_));
  repaired_generation_ = generation;
  return replaced;
}

Result<> Firewall::forget_stale_flows() {
  if (changed_.empty()) return {};
  const std::vector<uint16_t> ports(changed_.begin(), changed_.end());
  changed_.clear();
  return socket_.forget_udp_flows(ports);
}

}  // namespace steppe::network
