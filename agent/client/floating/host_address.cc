#include "agent/client/floating/host_address.h"

#include <netinet/in.h>
// The kernel's headers leave out the address types that the C library has defined by now.
#include <linux/netfilter.h>

#include <algorithm>
#include <set>

#include "init/base/or_default.h"
#include "init/sys/floating/lent_address.h"

namespace steppe::floating {
namespace {

using netfilter::Rule;

constexpr Duration kCheckPeriod = std::chrono::seconds(2), kRenewalPeriod = std::chrono::seconds(20);
// After connection tracking, and before the node's port maps.
constexpr int32_t kFilterPriority = -150, kForwardPriority = -101;
constexpr int32_t kBeforeTracking = -300;
constexpr const char* kAskers = "askers";
constexpr std::chrono::seconds kAskerLifetime(120);  // as long as the kernel tracks a silent UDP stream
constexpr std::string_view kTablePrefix = "steppe-address-";

std::string table_for(const kernel::IpAddress& address) {
  std::string name = std::string(kTablePrefix) + address.text();
  std::ranges::replace(name, ':', '_');
  return name;
}

// A UDP socket on the wildcard address answers from the address of the route to the asker. Connection tracking knows an
// answer only by the address that the question was forwarded to, so that is written into it first.
void add_answer_rules(netfilter::Batch& batch, const kernel::IpAddress& address, const Forward& forward) {
  const netfilter::PeerSet askers{kAskers, address.size};
  batch.add_rule("answers",
                 Rule().protocol(IPPROTO_UDP).from_port(forward.to_port).answers(askers).set_source(forward.to));
  batch.add_rule("questions", Rule().protocol(IPPROTO_UDP).to_port(forward.port).to_this_host().jump("question"));
}

// An asker that turns to another address of the host is forgotten.
void add_answer_chains(netfilter::Batch& batch, const kernel::IpPrefix& address) {
  const netfilter::PeerSet askers{kAskers, address.address.size};
  batch.add_peer_set(askers, kAskerLifetime);
  for (const char* chain : {"questions", "question"}) batch.add_chain(chain);
  batch.add_rule("question", Rule().address(netfilter::Side::kDestination, address).add_sender(askers).leave());
  batch.add_rule("question", Rule().remove_sender(askers));

  batch.add_base_chain("answers", "filter", NF_INET_LOCAL_OUT, kBeforeTracking);
  batch.add_rule("answers", Rule().jump("questions"));
  batch.add_base_chain("arrivals", "filter", NF_INET_PRE_ROUTING, kBeforeTracking);
  batch.add_rule("arrivals",
                 Rule().interface(netfilter::Side::kSource, netfilter::Is::kNotEqual, "lo").jump("questions"));
}

bool leads_to_host_udp(const Forward& forward) { return forward.protocol == IPPROTO_UDP && forward.network_id.empty(); }

void add_address_rules(netfilter::Batch& batch, const kernel::IpAddress& address, const HostAddress::Wanted& wanted) {
  const kernel::IpPrefix itself{address, static_cast<uint8_t>(8 * address.size)};
  if (std::ranges::any_of(wanted.forwards, leads_to_host_udp)) add_answer_chains(batch, itself);

  const netfilter::PortTable ports{"ports", address.size, false};
  batch.add_port_table(ports);
  batch.add_chain("unknown");
  if (wanted.shares_connections) batch.add_rule("unknown", Rule().tcp().without_syn().drop());

  std::set<std::pair<uint8_t, uint16_t>> seen;
  for (const Forward& forward : wanted.forwards) {
    if (!seen.emplace(forward.protocol, forward.port).second) continue;
    batch.add_entry(ports.name, {{}, forward.protocol, forward.port, forward.to, forward.to_port});
    batch.add_rule("unknown", Rule().protocol(forward.protocol).to_port(forward.port).accept());
    if (leads_to_host_udp(forward)) add_answer_rules(batch, address, forward);
  }
  for (const uint8_t protocol : {IPPROTO_TCP, IPPROTO_UDP}) batch.add_rule("unknown", Rule().protocol(protocol).drop());

  // The table does nothing once the address has expired.
  Rule arrives;
  arrives.address(netfilter::Side::kDestination, itself).to_this_host();
  for (const uint32_t hook : {NF_INET_PRE_ROUTING, NF_INET_LOCAL_OUT}) {
    const std::string name = hook == NF_INET_PRE_ROUTING ? "prerouting" : "output";
    batch.add_base_chain(name + "_filter", "filter", hook, kFilterPriority);
    batch.add_rule(name + "_filter", Rule(arrives).unrelated().jump("unknown"));
    batch.add_base_chain(name, "nat", hook, kForwardPriority);
    batch.add_rule(name, Rule(arrives).translate_by(ports));
  }
}

// Returns the UDP ports that lead elsewhere afterwards.
std::vector<uint16_t> moved_udp_ports(const std::vector<Forward>& before, const std::vector<Forward>& after) {
  std::vector<uint16_t> ports;
  for (const auto* forwards : {&before, &after}) {
    for (const Forward& one : *forwards) {
      if (one.protocol == IPPROTO_UDP && std::ranges::contains(before, one) != std::ranges::contains(after, one))
        ports.push_back(one.port);
    }
  }
  return ports;
}

}  // namespace

HostAddress::HostAddress(const kernel::IpAddress& address) : address_(address), table_(table_for(address)) {}

Result<> HostAddress::open_netfilter() {
  if (netfilter_) return {};
  STEPPE_TRY(netfilter_, netfilter::Netfilter::open());
  return {};
}

Result<> HostAddress::write_table(const Wanted& wanted) {
  netfilter::Batch batch(NFPROTO_INET, table_);
  batch.replace_table();
  add_address_rules(batch, address_, wanted);
  STEPPE_TRY_VOID(netfilter_->commit(std::move(batch)));

  STEPPE_TRY(handle_, netfilter_->table_handle(NFPROTO_INET, table_));
  return {};
}

Result<> HostAddress::hold(const Wanted& wanted, MonoTime now) {
  if (wanted == written_ && now < check_due_) return {};
  is_released_ = false;
  STEPPE_TRY_VOID(open_netfilter());

  // The table comes first, so the node's other ports never answer at the address.
  STEPPE_TRY(const uint64_t handle, netfilter_->table_handle(NFPROTO_INET, table_));
  if (handle != handle_) written_ = {};
  if (wanted != written_) STEPPE_TRY_VOID(write_table(wanted));

  STEPPE_TRY(const std::vector<int> links, kernel::links_with_lent(address_));
  if (!std::ranges::contains(links, wanted.link) || now >= renewal_due_) {
    STEPPE_TRY_VOID(kernel::lend_address(wanted.link, address_, kAddressLifetime));
    renewal_due_ = now + kRenewalPeriod;
  }

  // A stale flow is no reason to give the address up.
  const std::vector<uint16_t> moved = moved_udp_ports(written_.forwards, wanted.forwards);
  if (!moved.empty()) (void)netfilter_->forget_udp_flows(moved);
  written_ = wanted;
  check_due_ = now + kCheckPeriod;
  return {};
}

Result<> HostAddress::release() {
  if (is_released_) return {};
  const std::vector<uint16_t> moved = moved_udp_ports(written_.forwards, {});
  written_ = {};
  STEPPE_TRY_VOID(kernel::withdraw_lent(address_));

  STEPPE_TRY_VOID(open_netfilter());
  netfilter::Batch batch(NFPROTO_INET, table_);
  batch.remove_table();
  STEPPE_TRY_VOID(netfilter_->commit(std::move(batch)));

  if (!moved.empty()) (void)netfilter_->forget_udp_flows(moved);
  is_released_ = true;
  return {};
}

Result<> remove_from_host() {
  // An agent that could not use nftables has held no address.
  Result<netfilter::Netfilter> tables = netfilter::Netfilter::open();
  if (!tables.ok()) return {};

  for (const netfilter::ListedChain& chain : or_default(tables->chains())) {
    if (!chain.table.starts_with(kTablePrefix) || chain.name != "unknown") continue;

    std::string text = chain.table.substr(kTablePrefix.size());
    std::ranges::replace(text, '_', ':');
    if (const auto address = kernel::IpAddress::parse(text); address.ok())
      STEPPE_TRY_VOID(HostAddress(*address).release());
  }
  return {};
}

}  // namespace steppe::floating
