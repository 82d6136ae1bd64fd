#pragma once

#include <optional>
#include <string>
#include <vector>

#include "agent/client/network/bridge.h"
#include "init/sys/netfilter/nftables.h"

// Lets the bridges' traffic through the host's own firewall. A packet must pass every table, so accepting it in the
// agent's table is not enough.
namespace steppe::network {

// The handle of the first rule of `chain` that refuses all remaining packets, itself or in a chain that it jumps to.
// `rules` are those of the whole table. Pure.
std::optional<uint64_t> find_catch_all(const std::vector<netfilter::ListedRule>& rules, const std::string& chain);

struct HostRules {
  struct Chain {
    netfilter::ListedChain listed;
    std::string refusal;  // why the agent could not add its rules; empty: it could, or none is needed
  };
  std::vector<Chain> chains;  // the input and forward chains of other programs
  size_t legacy_size = 0;     // legacy_rules_size(), for the caller to fill in
  size_t fingerprint = 0;     // changes with their tables' rules
};

// Adds accept rules to each such chain that refuses by default. Forwarding is accepted just before that default, so
// that the administrator's own rules still apply to tasks. Of input, only what the agent redirects is accepted. May be
// repeated. Blocks.
Result<HostRules> open_host_rules(netfilter::Netfilter& socket, const std::vector<BridgeSettings>& bridges);
// Removes those rules again, for the bridges of these names. Blocks.
Result<> close_host_rules(netfilter::Netfilter& socket, const std::vector<std::string>& bridges);

enum class Traffic : uint8_t { kDns, kOutgoing, kMappedPorts };

// For an operator: what may block this traffic of the bridge, and the command that lets it pass. Pure.
std::string explain_block(const HostRules& rules, const std::string& bridge, Traffic traffic);

}  // namespace steppe::network
