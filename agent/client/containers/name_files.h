#pragma once

#include <string>
#include <string_view>
#include <vector>

// The text of a task's /etc/hosts and /etc/resolv.conf. Pure.
namespace steppe::client {

struct DnsSettings {
  std::vector<std::string> servers, searches, options;
  bool empty() const { return servers.empty() && searches.empty() && options.empty(); }
};

// The node's own name server, for one task.
struct NodeNameServer {
  std::string address;   // empty: there is none
  std::string obstacle;  // why the task cannot reach it; empty: it can
  bool knows_peers = false;  // it answers the names of the groups that the task's stays together with
};

// resolv.conf(5). Of several search or domain lines the last counts.
DnsSettings parse_resolv_conf(std::string_view text);
// Removes the servers that a network namespace cannot reach: loopback ones, and without IPv6 those that have it.
void keep_reachable_servers(DnsSettings& settings, bool ipv6);
// Each list of `wanted` that is not empty replaces the host's.
std::string resolv_conf_text(const DnsSettings& host, const DnsSettings& wanted);

// Docker's lines for localhost, then `hostname` at each of `addresses`.
std::string own_hosts_text(const std::string& hostname, const std::vector<std::string>& addresses);
// Lines for extra_hosts, "NAME:ADDRESS", where "host-gateway" stands for `gateway`.
std::string extra_hosts_text(const std::vector<std::string>& entries, const std::string& gateway);

}  // namespace steppe::client
