#include "agent/client/network/forwarding.h"

#include <netinet/in.h>
// The kernel's headers leave out the address types that the C library has defined by now.
#include <linux/netfilter.h>

#include <algorithm>
#include <format>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "init/base/text.h"
#include "init/sys/kernel/host_file.h"
#include "init/sys/kernel/network_namespace.h"

namespace steppe::network {
namespace {

constexpr const char* kForwardingTable = "steppe-forwarding";
constexpr const char *kForAll = "1", *kForBridges = "2";

const char* switch_of(IpFamily family) {
  return family == IpFamily::kIpv4 ? "net/ipv4/ip_forward" : "net/ipv6/conf/all/forwarding";
}

// A kernel without IPv6 has no such switch.
std::string sysctl_value(const std::string& name) {
  return std::string(trim(kernel::read_host_file("/proc/sys/" + name).value_or("0")));
}

std::set<IpFamily> families_at(std::string_view value) {
  std::set<IpFamily> families;
  for (const IpFamily family : {IpFamily::kIpv4, IpFamily::kIpv6}) {
    if (sysctl_value(switch_of(family)) == value) families.insert(family);
  }
  return families;
}

// TaskBridge::bring_up() sets that.
bool is_bridge_of_an_agent(const kernel::NetworkLink& link) {
  return link.kind == "bridge" && sysctl_value(std::format("net/ipv4/conf/{}/route_localnet", link.name)) == "1";
}

struct ForwardRule {
  std::string comment;  // tells it from every other
  netfilter::Rule rule;
};

std::vector<ForwardRule> forward_rules(const std::vector<kernel::NetworkLink>& links,
                                       const std::set<IpFamily>& families) {
  using netfilter::Is;
  using netfilter::Rule;
  using netfilter::Side;

  std::vector<ForwardRule> rules;
  for (const kernel::NetworkLink& link : links) {
    if (link.kind != "bridge") continue;

    Rule from = Rule().interface(Side::kSource, Is::kEqual, link.name);
    if (is_bridge_of_an_agent(link)) {
      rules.push_back({"from " + link.name, from.accept()});
      rules.push_back({"to " + link.name, Rule().interface(Side::kDestination, Is::kEqual, link.name).accept()});
    } else {
      // With br_netfilter, the frames that a bridge switches pass this chain too.
      rules.push_back({"within " + link.name, from.interface(Side::kDestination, Is::kEqual, link.name).accept()});
    }
  }

  for (const IpFamily family : families) {
    rules.push_back({std::format("until {} is {}", switch_of(family), kForAll),
                     Rule().ip_version(family == IpFamily::kIpv4 ? 4 : 16).drop()});
  }
  return rules;
}

Result<> write_forwarding_table(kernel::RouteSocket& host, netfilter::Netfilter& socket,
                                const std::set<IpFamily>& families) {
  std::vector<ForwardRule> wanted;
  if (!families.empty()) {
    STEPPE_TRY(const std::vector<kernel::NetworkLink> links, host.links());
    wanted = forward_rules(links, families);
  }
  STEPPE_TRY(const std::vector<netfilter::ListedRule> present, socket.rules(NFPROTO_INET, kForwardingTable));
  if (std::ranges::equal(wanted, present, {}, &ForwardRule::comment, &netfilter::ListedRule::comment)) return {};

  netfilter::Batch batch(NFPROTO_INET, kForwardingTable);
  if (wanted.empty()) {
    batch.remove_table();
    return socket.commit(std::move(batch));
  }

  batch.replace_table();
  batch.add_base_chain("forward", "filter", NF_INET_FORWARD, 0);
  for (const ForwardRule& one : wanted) batch.add_commented_rule("forward", one.rule, one.comment);
  return socket.commit(std::move(batch));
}

}  // namespace

Result<> turn_on_forwarding(kernel::RouteSocket& host, IpFamily family) {
  if (sysctl_value(switch_of(family)) != "0") return {};

  // IPv4 can be forwarded for single links, and such a host is a router too.
  STEPPE_TRY(const std::vector<kernel::NetworkLink> links, host.links());
  const auto forwards = [](const kernel::NetworkLink& link) {
    return sysctl_value(std::format("net/ipv4/conf/{}/forwarding", link.name)) != "0";
  };
  if (family == IpFamily::kIpv4 && std::ranges::any_of(links, forwards))
    return kernel::set_sysctl(switch_of(family), kForAll);

  std::set<IpFamily> families = families_at(kForBridges);
  families.insert(family);
  STEPPE_TRY(netfilter::Netfilter socket, netfilter::Netfilter::open());
  STEPPE_TRY_VOID(write_forwarding_table(host, socket, families));
  return kernel::set_sysctl(switch_of(family), kForBridges);
}

Result<> release_forwarding(kernel::RouteSocket& host, netfilter::Netfilter& socket) {
  STEPPE_TRY(const std::vector<kernel::NetworkLink> links, host.links());
  if (std::ranges::none_of(links, is_bridge_of_an_agent)) {
    for (const IpFamily family : families_at(kForBridges)) STEPPE_TRY_VOID(kernel::set_sysctl(switch_of(family), "0"));
  }
  return write_forwarding_table(host, socket, families_at(kForBridges));
}

void normalize_inherited_forwarding() {
  for (const IpFamily family : families_at(kForBridges)) (void)kernel::set_sysctl(switch_of(family), kForAll);
}

Result<> ForwardingFilter::update() {
  // An earlier agent may have left the table on a host that has become a router since.
  const std::set<IpFamily> families = families_at(kForBridges);
  const bool may_have_table = is_active_ || (!std::exchange(has_looked_, true) && !families_at(kForAll).empty());
  if (families.empty() && !may_have_table) return {};

  if (!socket_) {
    STEPPE_TRY(host_, kernel::RouteSocket::open());
    STEPPE_TRY(socket_, netfilter::Netfilter::open());
  }
  STEPPE_TRY_VOID(write_forwarding_table(*host_, *socket_, families).wrap("the filter of IP forwarding"));
  is_active_ = !families.empty();
  return {};
}

}  // namespace steppe::network
