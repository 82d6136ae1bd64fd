#include "agent/client/network/guard_plan.h"

#include <algorithm>

#include "agent/schema/ports.pb.h"
#include "init/base/bytes.h"
#include "init/base/text.h"

namespace steppe::network {
namespace {

using GuardLinks = std::map<std::string, GuardLink>;

void add_parsed(const google::protobuf::RepeatedPtrField<std::string>& texts, std::vector<kernel::IpAddress>& out) {
  for (const std::string& text : texts) {
    if (const auto address = kernel::IpAddress::parse(text); address.ok()) out.push_back(*address);
  }
}

std::vector<const GuardLink*> links_of(const GuardLinks& links, const std::string& owner) {
  std::vector<const GuardLink*> own;
  for (auto at = links.lower_bound(owner); at != links.end() && split(at->first, '.')[0] == owner; ++at)
    own.push_back(&at->second);
  return own;
}

std::vector<std::string> peer_veths_of(const GuardLinks& links, const GuardLink& link) {
  const std::vector<std::string>& networks = link.spec.member.networks;
  std::vector<std::string> veths;
  for (const auto& [id, other] : links) {
    if (&other != &link && std::ranges::find_first_of(networks, other.spec.member.networks) != networks.end())
      veths.push_back(other.veth);
  }
  return veths;
}

GuardPlan::Port guarded_port(const GuardLinks& links, const std::string& owner, uint32_t number) {
  GuardPlan::Port port{.number = static_cast<uint16_t>(number), .pass = pass_of(owner)};
  for (const GuardLink* link : links_of(links, owner)) {
    for (const PortMap& map : link->spec.ports) {
      if (map.port != number) continue;

      port.inside.push_back({link->veth, link->addresses, map.to, peer_veths_of(links, *link)});
      if (map.floating_port != 0) port.floating = {map.floating, map.floating_port};
    }
  }
  return port;
}

std::vector<GuardPlan::Floating> exempt_ports(const GuardLinks& links, const std::vector<GuardPlan::Port>& guarded) {
  std::vector<GuardPlan::Floating> exempt;
  for (const auto& [id, link] : links) {
    for (const PortMap& map : link.spec.ports) {
      if (map.floating_port != 0 && std::ranges::contains(guarded, map.floating_port, &GuardPlan::Port::number))
        exempt.emplace_back(map.floating, map.floating_port);
    }
  }
  return exempt;
}

bool is_unserved(const schema::PortRules& rules, const std::string& owner, uint32_t number) {
  return std::ranges::any_of(rules.unserved_label_ports(), [&](const schema::LabelPort& port) {
    return port.number() == number && port.alloc_id() == owner;
  });
}

}  // namespace

uint32_t pass_of(std::string_view alloc_id) {
  // Queueing disciplines choose a band by the low four bits, and any task may set a priority up to 6.
  return (crc32c(as_bytes(alloc_id)) & 0x7ffffff0) | 0x40000000;
}

GuardPlan plan_guard(const schema::PortGuardRecord& record, const GuardLinks& links) {
  const schema::PortRules& rules = record.rules();
  const bool closes_labels = !record.has_rules() || rules.closes_label_ports();
  GuardPlan plan;
  plan.removes_marks = rules.has_ingress() && (!rules.guarding_members().empty() || rules.has_marking_edge_ingress());

  const std::map<std::string, schema::GuardedPorts> sorted(record.allocations().begin(), record.allocations().end());
  for (const auto& [owner, ports] : sorted) {
    for (const uint32_t number : ports.for_members()) plan.ports.push_back(guarded_port(links, owner, number));

    for (const uint32_t number : ports.for_ingress())
      plan.ports.emplace_back(guarded_port(links, owner, number)).is_for_ingress = true;

    for (const uint32_t number : ports.for_labels()) {
      if (!closes_labels || is_unserved(rules, owner, number)) continue;

      GuardPlan::Port& port = plan.ports.emplace_back(guarded_port(links, owner, number));
      port.is_for_ingress = true;
      port.admits_host = ports.calls_own_ports() && port.inside.empty();
    }

    if (!ports.is_ingress()) continue;
    for (const GuardLink* link : links_of(links, owner)) {
      for (const kernel::IpAddress& address : link->addresses) plan.ingress.emplace_back(link->veth, address);
    }
  }

  if (plan.ports.empty() && !plan.removes_marks) return {};
  if (plan.ports.empty()) return plan;

  plan.exempt = exempt_ports(links, plan.ports);
  add_parsed(rules.guarding_members(), plan.guarding);
  plan.members = plan.guarding;
  add_parsed(rules.other_members(), plan.members);
  add_parsed(rules.unmarked_addresses(), rules.has_marking_edge_ingress() ? plan.guarding : plan.unmarked);
  if (!rules.has_ingress()) plan.guarding.clear();
  plan.is_unmarked_here =
      !rules.has_marking_edge_ingress() && std::ranges::contains(rules.unmarked_node_ids(), record.node_id());
  return plan;
}

}  // namespace steppe::network
