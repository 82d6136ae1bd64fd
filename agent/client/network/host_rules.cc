#include "agent/client/network/host_rules.h"

#include <netinet/in.h>
// The kernel's headers leave out the address types that the C library has defined by now.
#include <linux/netfilter.h>

#include <algorithm>
#include <format>
#include <set>

#include "init/base/text.h"

namespace steppe::network {
namespace {

using netfilter::ListedChain;
using netfilter::ListedRule;

constexpr std::string_view kOwnComment = "steppe: ";

std::optional<uint64_t> catch_all_below(const std::vector<ListedRule>& rules, const std::string& chain,
                                        std::set<std::string>& visited) {
  using enum ListedRule::Action;
  if (!visited.insert(chain).second) return std::nullopt;

  for (const ListedRule& rule : rules) {
    if (rule.conditional || rule.chain != chain) continue;
    if (rule.action == kAccept || rule.action == kReturn) break;
    if (rule.action == kRefuse) return rule.handle;
    if (rule.action == kJump && catch_all_below(rules, rule.target, visited)) return rule.handle;
  }
  return std::nullopt;
}

bool is_foreign_filter(const ListedChain& chain) {
  const bool ip = chain.family == NFPROTO_IPV4 || chain.family == NFPROTO_IPV6 || chain.family == NFPROTO_INET;
  const bool of_an_agent = chain.table == "steppe" || chain.table.starts_with("steppe-");
  return ip && !of_an_agent && (chain.filter_hook == NF_INET_LOCAL_IN || chain.filter_hook == NF_INET_FORWARD);
}

// iptables refuses to touch a table that holds a rule which it cannot read back.
bool belongs_to_iptables(const ListedChain& chain) {
  return chain.family != NFPROTO_INET && (chain.name == "INPUT" || chain.name == "FORWARD");
}

struct Opening {
  std::string comment;
  netfilter::Rule rule;
};

std::vector<Opening> openings_of(const ListedChain& chain, const BridgeSettings& bridge) {
  using netfilter::Is;
  using netfilter::Side;
  const auto on = [&](Side side) { return netfilter::Rule().interface(side, Is::kEqual, bridge.name); };
  const auto comment = [&](const char* what) { return std::format("{}{} {}", kOwnComment, what, bridge.name); };

  if (chain.filter_hook == NF_INET_FORWARD) {
    if (chain.family == NFPROTO_IPV6 && bridge.ipv6.address.size == 0) return {};
    return {{comment("from"), on(Side::kSource).accept()}, {comment("to"), on(Side::kDestination).accept()}};
  }
  if (chain.family == NFPROTO_IPV6) return {};

  netfilter::Rule rule = on(Side::kSource);
  if (belongs_to_iptables(chain)) rule.translated_for_iptables();
  else rule.translated(Is::kEqual);
  return {{comment("DNS of"), rule.accept()}};
}

Result<> open_chain(netfilter::Netfilter& socket, const ListedChain& chain, std::vector<ListedRule> rules,
                    const std::vector<BridgeSettings>& bridges) {
  const std::optional<uint64_t> catch_all = find_catch_all(rules, chain.name);
  // dockerd may set this chain's policy while the agent is down.
  const bool may_drop_later = chain.table == "filter" && chain.name == "FORWARD";
  if (!catch_all && !chain.drops_by_policy && !may_drop_later) return {};

  std::erase_if(rules, [&](const ListedRule& rule) { return rule.chain != chain.name; });
  const auto unreachable = std::ranges::find(rules, catch_all.value_or(0), &ListedRule::handle);
  const bool first = chain.filter_hook == NF_INET_LOCAL_IN && !rules.empty();
  const uint64_t next = first ? rules.front().handle : catch_all.value_or(0);

  netfilter::Batch batch(chain.family, chain.table);
  for (const BridgeSettings& bridge : bridges) {
    for (const Opening& opening : openings_of(chain, bridge)) {
      const auto present = std::ranges::find(rules, opening.comment, &ListedRule::comment);
      if (present < unreachable) continue;

      if (present != rules.end()) batch.remove_rule(chain.name, present->handle);
      batch.insert_rule(chain.name, opening.rule, opening.comment, next);
    }
  }
  return socket.commit(std::move(batch));
}

std::string iptables_arguments(const std::string& bridge, Traffic traffic) {
  if (traffic == Traffic::kDns) return std::format("-I INPUT -i {} -m conntrack --ctstate DNAT -j ACCEPT", bridge);
  return std::format("-I FORWARD -{} {} -j ACCEPT", traffic == Traffic::kOutgoing ? 'i' : 'o', bridge);
}

std::string remedy_for(const ListedChain& chain, const std::string& bridge, Traffic traffic) {
  if (chain.table == "firewalld") {
    return std::format("firewall-cmd --permanent --zone=trusted --add-interface={} && firewall-cmd --reload", bridge);
  }
  if (belongs_to_iptables(chain))
    return std::format("iptables -t {} {}", chain.table, iptables_arguments(bridge, traffic));

  return std::format("nft insert rule {} {} {} {} {} {}accept", chain.family == NFPROTO_INET ? "inet" : "ip",
                     chain.table, chain.name, traffic == Traffic::kMappedPorts ? "oifname" : "iifname", bridge,
                     traffic == Traffic::kDns ? "ct status dnat " : "");
}

}  // namespace

std::optional<uint64_t> find_catch_all(const std::vector<ListedRule>& rules, const std::string& chain) {
  std::set<std::string> visited;
  return catch_all_below(rules, chain, visited);
}

Result<HostRules> open_host_rules(netfilter::Netfilter& socket, const std::vector<BridgeSettings>& bridges) {
  STEPPE_TRY(const std::vector<ListedChain> chains, socket.chains());
  HostRules out;
  std::string seen;
  for (const ListedChain& chain : chains) {
    if (!is_foreign_filter(chain)) continue;

    STEPPE_TRY(std::vector<ListedRule> rules, socket.rules(chain.family, chain.table));
    STEPPE_TRY(const uint64_t table, socket.table_handle(chain.family, chain.table));
    for (const ListedRule& rule : rules) {
      if (!rule.comment.starts_with(kOwnComment)) seen += std::format("{} ", rule.handle);
    }

    const Result<> opened = open_chain(socket, chain, std::move(rules), bridges);
    out.chains.push_back({chain, opened.ok() ? "" : opened.error().message()});
    seen += std::format("{} {} {} {};", table, chain.name, chain.drops_by_policy, opened.ok());
  }

  out.fingerprint = std::hash<std::string>()(seen);
  return out;
}

Result<> close_host_rules(netfilter::Netfilter& socket, const std::vector<std::string>& bridges) {
  STEPPE_TRY(const std::vector<ListedChain> chains, socket.chains());
  for (const ListedChain& chain : chains) {
    if (!is_foreign_filter(chain)) continue;

    STEPPE_TRY(const std::vector<ListedRule> rules, socket.rules(chain.family, chain.table));
    netfilter::Batch batch(chain.family, chain.table);
    for (const ListedRule& rule : rules) {
      if (rule.chain != chain.name || !rule.comment.starts_with(kOwnComment)) continue;
      const std::string bridge = rule.comment.substr(rule.comment.rfind(' ') + 1);
      if (std::ranges::contains(bridges, bridge)) batch.remove_rule(chain.name, rule.handle);
    }
    STEPPE_TRY_VOID(socket.commit(std::move(batch)));
  }
  return {};
}

std::string explain_block(const HostRules& rules, const std::string& bridge, Traffic traffic) {
  const int hook = traffic == Traffic::kDns ? NF_INET_LOCAL_IN : NF_INET_FORWARD;
  std::vector<std::string> suspects;
  if (rules.legacy_size != 0) {
    suspects.push_back(std::format("iptables-legacy: run `iptables-legacy {}`", iptables_arguments(bridge, traffic)));
  }

  for (const auto& [chain, refusal] : rules.chains) {
    if (chain.filter_hook != hook || chain.family == NFPROTO_IPV6) continue;
    const std::string text =
        std::format("chain {} of table {}{}: run `{}`", chain.name, chain.table,
                    refusal.empty() ? "" : ", which the agent cannot change", remedy_for(chain, bridge, traffic));
    suspects.insert(refusal.empty() ? suspects.end() : suspects.begin(), text);
  }
  if (suspects.empty()) suspects.emplace_back("a rule outside the input and forward chains: see `nft list ruleset`");
  if (suspects.size() > 3) suspects.resize(3);

  const char* what = traffic == Traffic::kDns        ? "DNS queries"
                     : traffic == Traffic::kOutgoing ? "Outgoing connections"
                                                     : "Mapped ports";
  return to_utf8(std::format("{} of bridge {} are blocked by {}", what, bridge, join(suspects, "; or by ")));
}

}  // namespace steppe::network
