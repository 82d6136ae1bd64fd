#include "agent/client/network/transparent_proxy.h"

#include <netinet/in.h>
// The kernel's headers leave out the address types that the C library has defined by now.
#include <linux/netfilter.h>

#include "init/sys/kernel/network_namespace.h"
#include "init/sys/netfilter/nftables.h"

namespace steppe::network {
namespace {

netfilter::Batch interception_table(const Interception& rules) {
  using netfilter::Rule;
  constexpr int32_t kPriority = -100;  // that of destination NAT
  constexpr auto kTo = netfilter::Side::kDestination;

  netfilter::Batch batch(NFPROTO_INET, "steppe-connect");
  batch.replace_table();

  batch.add_base_chain("inbound", "nat", NF_INET_PRE_ROUTING, kPriority);
  for (const uint16_t port : rules.open_ports) batch.add_rule("inbound", Rule().tcp().to_port(port).accept());
  batch.add_rule("inbound", Rule().tcp().redirect(rules.inbound_port));

  batch.add_base_chain("outbound", "nat", NF_INET_LOCAL_OUT, kPriority);
  for (const uint16_t port : rules.excluded_ports) batch.add_rule("outbound", Rule().tcp().to_port(port).accept());
  for (const uint32_t user : rules.excluded_users) batch.add_rule("outbound", Rule().sent_by(user).accept());
  for (const auto& network : rules.excluded_networks) batch.add_rule("outbound", Rule().address(kTo, network).accept());
  batch.add_rule("outbound", Rule().address(kTo, rules.destinations).tcp().redirect(rules.outbound_port));
  return batch;
}

}  // namespace

Result<> intercept(const kernel::Fd& space, const Interception& rules) {
  return kernel::in_network_namespace(space, [&rules]() -> Result<> {
    STEPPE_TRY(netfilter::Netfilter tables, netfilter::Netfilter::open());
    return tables.commit(interception_table(rules));
  });
}

}  // namespace steppe::network
