#include "init/machine/network/network_plan.h"

#include <algorithm>
#include <map>
#include <ranges>

#include "init/base/text.h"

namespace steppe::network {
namespace {

using kernel::NetworkLink;

bool is_device(const Settings& settings, const NetworkLink& link) {
  return !link.loopback && (link.kind.empty() || link.kind == settings.device_kind);
}

// Whether a link without settings gets DHCP. A modem among the uplinks is a job's, which sets it down to change its mode.
bool is_other_device(const Settings& settings, const NetworkLink& link) {
  const bool is_modem = link.name.starts_with("wwan") && std::ranges::contains(settings.uplinks, link.name);
  return settings.others_by_dhcp && is_device(settings, link) && !is_modem;
}

bool matches(const Settings& settings, const Match& match, const NetworkLink& link) {
  // What was made is never meant by a pattern for devices: a bond takes over the address of its first member.
  if (!is_device(settings, link)) return false;
  if (!match.name.empty() && !glob_match(match.name, link.name)) return false;
  return match.address.empty() || match.address == (link.permanent_address.empty() ? link.address : link.permanent_address);
}

// A route's place among those to its destination. The kernel numbers those of IPv6 that have none (IP6_RT_PRIO_USER).
uint32_t metric_of(const kernel::Route& route) { return route.metric == 0 && route.destination.address.size == 16 ? 1024 : route.metric; }

bool same_route(const kernel::Route& a, const kernel::Route& b) {
  return a.link == b.link && a.destination == b.destination && a.gateway == b.gateway && metric_of(a) == metric_of(b);
}

bool is_member(const Settings& settings, const LinkSettings& master, const NetworkLink& link) {
  if (!master.bond && !master.bridge) return false;
  return std::ranges::any_of(master.bond ? master.bond->members : master.bridge->members, [&](const Match& member) {
    return matches(settings, member, link) || (master.bridge && member.name == link.name);
  });
}

// A device that has a wanted name by the kernel's choice steps aside first.
std::vector<Action> renamings(const Settings& settings, const Observed& observed) {
  for (const auto& [name, address] : settings.names) {
    const auto card = std::ranges::find_if(observed.links, [&](const NetworkLink& link) { return matches(settings, {.address = address}, link); });
    if (card == observed.links.end() || card->name == name) continue;

    const auto holder = std::ranges::find(observed.links, name, &NetworkLink::name);
    if (holder == observed.links.end()) return {Rename{card->index, name}};
    if (is_device(settings, *holder)) return {Rename{holder->index, "renamed" + std::to_string(holder->index)}, Rename{card->index, name}};
  }
  return {};
}

// dhcpcd puts the MTU of a lease on its routes, and leaves the card as it is. Below 1280, a link would lose IPv6.
uint32_t announced_mtu(const Observed& observed, const NetworkLink& link) {
  constexpr uint32_t kLeastForIpv6 = 1280;
  for (const kernel::Route& route : observed.routes) {
    if (route.link == link.index && route.mtu != 0 && route.destination.address.size == 4) return std::max(route.mtu, kLeastForIpv6);
  }
  return 0;
}

class Planner {
 public:
  Planner(const Settings& settings, const Observed& observed) : settings_(settings), observed_(observed) {
    // A member belongs to its bond and has no settings of its own; else the first settings that match count.
    for (const LinkSettings& wanted : settings.links) {
      for (const NetworkLink& link : observed.links) {
        if (is_member(settings, wanted, link)) member_of_.try_emplace(link.index, wanted.name);
      }
    }
    for (const NetworkLink& link : observed.links) {
      if (member_of_.contains(link.index)) continue;
      for (const LinkSettings& wanted : settings.links) {
        if (wanted.made() ? wanted.name == link.name && !link.kind.empty() : matches(settings, wanted.match, link)) {
          settings_of_.emplace(link.index, &wanted);
          break;
        }
      }
    }
    for (const LinkSettings& wanted : settings.links) {
      for (const NetworkLink& link : observed.links) {
        if (of(link) == &wanted && bears_addresses(link)) plan_routes(wanted, link.index);
      }
    }
  }

  std::vector<Action> actions() {
    // Settings find devices by their new names.
    if (std::vector<Action> first = renamings(settings_, observed_); !first.empty()) return first;
    make();
    give_up_addresses();
    for (const NetworkLink& link : observed_.links) {
      if (auto member = member_of_.find(link.index); member != member_of_.end()) {
        join(link, member->second);
      } else {
        configure(link);
      }
    }
    return std::move(out_);
  }

  std::vector<Action> leftovers_of(const Planner& before) const {
    std::vector<Action> out;
    for (const kernel::Route& route : before.routes_) {
      const auto same = [&](const kernel::Route& one) { return same_route(one, route); };
      if (std::ranges::none_of(routes_, same) && std::ranges::any_of(observed_.routes, same)) out.push_back(RemoveRoute{route});
    }
    for (const NetworkLink& link : observed_.links) {
      const LinkSettings *was = before.of(link), *is = of(link);
      for (const kernel::IpPrefix& prefix : was != nullptr ? was->addresses : std::vector<kernel::IpPrefix>()) {
        if ((is == nullptr || !std::ranges::contains(is->addresses, prefix)) && has(link, prefix)) out.push_back(RemoveAddress{link.index, prefix});
      }
      const std::string bond = before.bond_of(link);
      const NetworkLink* master = named(bond);
      if (master != nullptr && link.master == master->index && bond_of(link) != bond) out.push_back(SetMaster{link.index, 0});
    }
    // The last made first: a VLAN goes with what it is on.
    for (const NetworkLink& link : std::views::reverse(observed_.links)) {
      const auto was = std::ranges::find(before.settings_.links, link.name, &LinkSettings::name);
      if (was != before.settings_.links.end() && !link.kind.empty() && was->made() && !makes(*was)) out.push_back(RemoveLink{link.index});
    }
    return out;
  }

  std::vector<std::string> by_dhcp() const {
    std::vector<std::string> out;
    for (const NetworkLink& link : observed_.links) {
      if (link.loopback || member_of_.contains(link.index)) continue;
      const LinkSettings* wanted = of(link);
      // Of what is not configured only devices: a bridge of a driver's or a task's end of a pair is nobody's uplink.
      if (wanted != nullptr ? wanted->dhcp : is_other_device(settings_, link)) out.push_back(link.name);
    }
    std::ranges::sort(out);
    return out;
  }

 private:
  const LinkSettings* of(const NetworkLink& link) const {
    auto found = settings_of_.find(link.index);
    return found == settings_of_.end() ? nullptr : found->second;
  }
  // A pattern may match several devices, and the cable be in any. What was before does not count: each start ends alike, however slow a card is.
  bool bears_addresses(const NetworkLink& link) const {
    const LinkSettings* wanted = of(link);
    if (wanted == nullptr || wanted->addresses.empty()) return true;
    const NetworkLink* bearer = nullptr;
    for (const NetworkLink& one : observed_.links) {
      if (of(one) == wanted && (bearer == nullptr || (one.carrier && !bearer->carrier))) bearer = &one;
    }
    return bearer == &link;
  }
  std::string bond_of(const NetworkLink& member) const {
    auto found = member_of_.find(member.index);
    return found == member_of_.end() ? "" : found->second;
  }
  const NetworkLink* named(std::string_view name) const {
    auto found = std::ranges::find(observed_.links, name, &NetworkLink::name);
    return found == observed_.links.end() ? nullptr : &*found;
  }

  // Whether the link that `one` makes is made here in the same way. Members come and go without it.
  bool makes(const LinkSettings& one) const {
    return std::ranges::any_of(settings_.links, [&](const LinkSettings& wanted) {
      return wanted.name == one.name && wanted.vlan == one.vlan && wanted.bond.has_value() == one.bond.has_value() &&
             (!one.bond || (wanted.bond->mode == one.bond->mode && wanted.bond->hash == one.bond->hash &&
                            wanted.bond->timing == one.bond->timing && wanted.bond->primary == one.bond->primary));
    });
  }

  bool has(const NetworkLink& link, const kernel::IpPrefix& prefix) const {
    return std::ranges::any_of(observed_.addresses, [&](const kernel::LinkAddress& have) { return have.link == link.index && have.prefix == prefix; });
  }

  void plan_routes(const LinkSettings& wanted, int link) {
    for (const RouteSettings& route : wanted.routes) {
      kernel::Route planned{route.destination, route.gateway, link, route.metric};
      while (std::ranges::any_of(routes_, [&](const kernel::Route& one) { return one.destination == planned.destination && metric_of(one) == metric_of(planned); })) {
        planned.metric = metric_of(planned) + 1;
      }
      routes_.push_back(planned);
    }
  }

  // It takes the lowest address of its members, so that a DHCP server knows the machine as before.
  void make_bridge(const LinkSettings& wanted) {
    std::string lowest;
    for (const NetworkLink& link : observed_.links) {
      // A bond's address is random until it has a member.
      const bool settled = link.kind != "bond" || std::ranges::contains(observed_.links, link.index, &NetworkLink::master);
      if (settled && bond_of(link) == wanted.name && (lowest.empty() || link.address < lowest)) lowest = link.address;
    }
    if (lowest.empty() && !wanted.bridge->members.empty()) return;

    std::erase(lowest, ':');
    MakeBridge action{wanted.name, {0x02}};
    store_le(reinterpret_cast<char*>(action.address.data()) + 2, crc32c(as_bytes(wanted.name)));
    if (const std::string bytes = unhex(lowest).value_or(""); bytes.size() == action.address.size()) std::ranges::copy(bytes, action.address.begin());
    out_.emplace_back(std::move(action));
  }

  void make() {
    for (const LinkSettings& wanted : settings_.links) {
      if (wanted.bond && named(wanted.name) == nullptr) out_.push_back(MakeBond{wanted.name, wanted.bond->mode, wanted.bond->hash, wanted.bond->timing});
      if (wanted.bridge && named(wanted.name) == nullptr) make_bridge(wanted);
      if (!wanted.vlan || named(wanted.name) != nullptr) continue;
      if (const NetworkLink* parent = named(wanted.vlan->parent)) out_.push_back(MakeVlan{wanted.name, parent->index, wanted.vlan->id});
    }
  }

  // Before another device gets them: with IPv6 that one would find them taken.
  void give_up_addresses() {
    for (const NetworkLink& link : observed_.links) {
      if (bears_addresses(link)) continue;
      for (const kernel::IpPrefix& prefix : of(link)->addresses) {
        if (has(link, prefix)) out_.push_back(RemoveAddress{link.index, prefix});
      }
    }
  }

  // A bond takes members that are down only, and sets them up itself.
  void join(const NetworkLink& link, const std::string& bond) {
    const NetworkLink* master = named(bond);
    if (master == nullptr) return;
    const bool bridge = master->kind == "bridge";
    if (bridge && !link.up) out_.push_back(SetUp{link.index, true});
    if (const LinkSettings* wanted = of(*master); bridge && wanted != nullptr && wanted->mtu > link.mtu) out_.push_back(SetMtu{link.index, wanted->mtu});
    if (link.master == master->index) return;
    if (link.up && !bridge) out_.push_back(SetUp{link.index, false});
    if (const LinkSettings* wanted = of(*master); wanted != nullptr && wanted->bond && wanted->bond->primary) {
      if (matches(settings_, *wanted->bond->primary, link)) out_.push_back(SetPrimary{master->index, link.index});
    }
    out_.push_back(SetMaster{link.index, master->index});
  }

  void configure(const NetworkLink& link) {
    const LinkSettings* wanted = of(link);
    const bool ours = link.loopback || wanted != nullptr || is_other_device(settings_, link);
    if (!ours) return;
    const uint32_t mtu = wanted != nullptr && wanted->mtu != 0 ? wanted->mtu : announced_mtu(observed_, link);
    if (mtu != 0 && mtu != link.mtu) out_.push_back(SetMtu{link.index, mtu});
    if (!link.up) {
      // A VLAN goes up after its parent, a bond once a member can carry it or not at all.
      out_.push_back(SetUp{link.index, true});
    }
    if (wanted == nullptr || !bears_addresses(link)) return;
    for (const kernel::IpPrefix& prefix : wanted->addresses) {
      if (!has(link, prefix)) out_.push_back(AddAddress{link.index, prefix});
    }
    // The kernel takes a gateway only when the link is up and an address leads to it: once both are seen.
    if (!link.up || !std::ranges::all_of(wanted->addresses, [&](const kernel::IpPrefix& prefix) { return has(link, prefix); })) return;
    for (const kernel::Route& route : routes_) {
      const bool there = std::ranges::any_of(observed_.routes, [&](const kernel::Route& have) { return same_route(have, route); });
      if (route.link == link.index && !there) out_.push_back(AddRoute{route});
    }
  }

  const Settings& settings_;
  const Observed& observed_;
  std::map<int, std::string> member_of_;             // link index -> name of its bond
  std::map<int, const LinkSettings*> settings_of_;   // link index -> its settings
  std::vector<kernel::Route> routes_;                // of all links, each with the metric that it shall have
  std::vector<Action> out_;
};

}  // namespace

std::vector<Action> next_actions(const Settings& settings, const Observed& observed) { return Planner(settings, observed).actions(); }
std::vector<Action> leftovers(const Settings& before, const Settings& settings, const Observed& observed) {
  return Planner(settings, observed).leftovers_of(Planner(before, observed));
}
std::vector<std::string> links_below_their_mtu(const Observed& observed) {
  std::vector<std::string> names;
  for (const NetworkLink& link : observed.links) {
    if (announced_mtu(observed, link) > link.mtu) names.push_back(link.name);
  }
  return names;
}

std::vector<std::string> dhcp_links(const Settings& settings, const Observed& observed) { return Planner(settings, observed).by_dhcp(); }

}  // namespace steppe::network
