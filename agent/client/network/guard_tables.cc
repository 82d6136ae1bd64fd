#include "agent/client/network/guard_tables.h"

#include <netinet/in.h>
// The kernel's headers leave out the address types that the C library has defined by now.
#include <linux/netfilter.h>

#include <format>

namespace steppe::network {
namespace {

using netfilter::Batch;
using netfilter::Is;
using netfilter::Rule;
using netfilter::Side;

constexpr uint8_t kMarkedHops = 255, kMaxUnmarkedHops = 128;
constexpr uint8_t kSynFlag = 0x02, kAckFlag = 0x10;
constexpr uint16_t kBgpPort = 179;
// Both lie between connection tracking and address translation.
constexpr int32_t kGuardPriority = -160, kMarkPriority = -140;
constexpr uint32_t kBridgePrerouting = 0, kBridgePostrouting = 4;  // NF_BR_*
constexpr kernel::IpPrefix kLinkLocalSubnet{{16, {0xfe, 0x80}}, 10};

kernel::IpPrefix exactly(const kernel::IpAddress& address) { return {address, static_cast<uint8_t>(address.size * 8)}; }

Rule opening_packet() { return Rule().tcp().tcp_flags(kSynFlag | kAckFlag, kSynFlag); }

Rule arriving_by(const std::string& link) { return Rule().interface(Side::kSource, Is::kEqual, link); }

// Adds the rule for TCP and for UDP.
void jump_at_port(Batch& batch, const std::string& chain, const Rule& match, uint16_t port, const std::string& target) {
  for (const uint8_t protocol : {IPPROTO_TCP, IPPROTO_UDP})
    batch.add_rule(chain, Rule(match).protocol(protocol).to_port(port).jump(target));
}

// An admitted packet returns, since a second private port may lead to the same port of a task.
void add_admissions(const GuardPlan& plan, const std::vector<std::string>& bridges, Batch& batch) {
  for (const char* chain : {"for_members", "for_ingress", "for_bridges"}) batch.add_chain(chain);
  for (const std::string& bridge : bridges) {
    for (const char* chain : {"for_members", "for_bridges"}) batch.add_rule(chain, arriving_by(bridge).leave());
    for (const auto& [veth, address] : plan.ingress)
      batch.add_rule("for_ingress", arriving_by(bridge).address(Side::kSource, exactly(address)).leave());
    batch.add_rule("for_ingress", plan.is_unmarked_here ? arriving_by(bridge).leave() : arriving_by(bridge).drop());
  }

  for (const uint8_t size : {4, 16}) {
    const auto set_of = [&](const char* name, const std::vector<kernel::IpAddress>& addresses) {
      std::string set = std::format("{}{}", name, size == 4 ? 4 : 6);
      batch.add_address_set(set, size, addresses);
      return set;
    };
    const std::string members = set_of("members", plan.members);
    batch.add_rule("for_members", Rule().source_in(members, size).leave());
    batch.add_rule("for_ingress", Rule().source_in(set_of("unmarked", plan.unmarked), size).leave());

    Rule marked = opening_packet().hop_limit_above(size, kMaxUnmarkedHops);
    batch.add_rule("for_ingress", marked.source_in(set_of("guarding", plan.guarding), size).leave());
    // The leader takes a silent node for dead if its ports neither accept nor refuse.
    batch.add_rule("for_ingress", opening_packet().source_in(members, size).reset());
  }
  for (const char* chain : {"for_members", "for_ingress"}) batch.add_rule(chain, Rule().drop());
  // A service may offer its address on the bridge.
  batch.add_rule("for_bridges", Rule().jump("for_ingress"));
}

void jump_at_inside(Batch& batch, const std::string& chain, const GuardPlan::Port& port, const std::string& target) {
  for (const GuardPlan::Inside& inside : port.inside) {
    for (const kernel::IpAddress& address : inside.addresses)
      jump_at_port(batch, chain, Rule().address(Side::kDestination, exactly(address)), inside.port, target);
  }
}

Rule sent_to(const kernel::IpAddress& address) { return Rule().address(Side::kDestination, exactly(address)); }

// `direction` is "arriving" or "sent".
void jump_at_host(Batch& batch, const std::string& direction, const GuardPlan::Port& port, const std::string& target) {
  jump_at_port(batch, direction + "_here", Rule(), port.number, target);
  if (port.floating) jump_at_port(batch, direction, sent_to(port.floating->first), port.floating->second, target);
}

void add_guarded_port(const GuardPlan& plan, const GuardPlan::Port& port, Batch& batch) {
  jump_at_host(batch, "arriving", port, port.is_for_ingress ? "for_ingress" : "for_members");
  jump_at_inside(batch, "arriving", port, port.is_for_ingress ? "for_bridges" : "for_members");
  if (!port.is_for_ingress || port.admits_host || plan.is_unmarked_here) return;

  // Tasks on the host's network and other jobs' checks are programs of the host too.
  const std::string for_agent = std::format("for_agent_{}_{:x}", port.number, port.pass);
  batch.add_chain(for_agent);
  batch.add_rule(for_agent, Rule().socket_priority(port.pass).leave());
  batch.add_rule(for_agent, Rule().drop());
  jump_at_host(batch, "sent", port, for_agent);
  jump_at_inside(batch, "sent", port, for_agent);
}

}  // namespace

void add_hop_limit_rules(Batch& batch) {
  batch.add_base_chain("postrouting", "filter", NF_INET_POST_ROUTING, kGuardPriority);
  batch.add_rule("postrouting", Rule().tcp().to_port(kBgpPort).accept());  // Its peers may demand 255.
  for (const uint8_t size : {4, 16}) {
    batch.add_rule("postrouting",
                   opening_packet().hop_limit_above(size, kMaxUnmarkedHops).set_hop_limit(size, kMaxUnmarkedHops));
  }
}

void add_guard_rules(const GuardPlan& plan, const std::vector<std::string>& bridges, Batch& batch) {
  add_admissions(plan, bridges, batch);
  for (const std::string chain : {"arriving", "sent"}) {
    batch.add_chain(chain);
    batch.add_chain(chain + "_here");
    batch.add_rule(chain, Rule().to_this_host().jump(chain + "_here"));
    for (const auto& [address, port] : plan.exempt) {
      for (const uint8_t protocol : {IPPROTO_TCP, IPPROTO_UDP})
        batch.add_rule(chain + "_here", sent_to(address).protocol(protocol).to_port(port).leave());
    }
  }
  for (const GuardPlan::Port& port : plan.ports) add_guarded_port(plan, port, batch);

  batch.add_base_chain("prerouting", "filter", NF_INET_PRE_ROUTING, kGuardPriority);
  batch.add_rule("prerouting", Rule().unrelated().interface(Side::kSource, Is::kNotEqual, "lo").jump("arriving"));
  batch.add_base_chain("output", "filter", NF_INET_LOCAL_OUT, kGuardPriority);
  batch.add_rule("output", Rule().unrelated().jump("sent"));

  batch.add_base_chain("postrouting", "filter", NF_INET_POST_ROUTING, kMarkPriority);
  for (const auto& [veth, address] : plan.ingress) {
    for (const std::string& bridge : bridges) {
      Rule own = opening_packet().interface(Side::kSource, Is::kEqual, bridge).address(Side::kSource, exactly(address));
      batch.add_rule("postrouting", own.set_hop_limit(address.size, kMarkedHops));
    }
  }
}

void add_link_rules(const GuardPlan& plan, Batch& batch) {
  batch.add_base_chain("prerouting", "filter", kBridgePrerouting, kGuardPriority);
  batch.add_base_chain("postrouting", "filter", kBridgePostrouting, kGuardPriority);
  for (const auto& [veth, address] : plan.ingress) {
    Rule forged = Rule().frame_address(Side::kSource, exactly(address)).interface(Side::kSource, Is::kNotEqual, veth);
    batch.add_rule("prerouting", forged.drop());
  }

  // No such packet opens a connection, and most packets are such.
  for (const char* chain : {"prerouting", "postrouting"})
    batch.add_rule(chain, Rule().tcp().tcp_flags(kAckFlag, kAckFlag).accept());

  size_t chains = 0;
  for (const GuardPlan::Port& port : plan.ports) {
    if (!port.is_for_ingress) continue;

    for (const GuardPlan::Inside& inside : port.inside) {
      const std::string for_peers = std::format("for_peers_{}", ++chains);
      batch.add_chain(for_peers);
      for (const std::string& veth : inside.peer_veths) batch.add_rule(for_peers, arriving_by(veth).leave());
      for (const auto& [veth, address] : plan.ingress) batch.add_rule(for_peers, arriving_by(veth).leave());
      batch.add_rule(for_peers, Rule().drop());

      for (const kernel::IpAddress& address : inside.addresses) {
        jump_at_port(batch, "prerouting", Rule().frame_address(Side::kDestination, exactly(address)), inside.port,
                     for_peers);
      }
      Rule link_local = Rule().frame_address(Side::kDestination, kLinkLocalSubnet);
      link_local.interface(Side::kDestination, Is::kEqual, inside.veth);
      jump_at_port(batch, "postrouting", link_local, inside.port, for_peers);
    }
  }
}

}  // namespace steppe::network
